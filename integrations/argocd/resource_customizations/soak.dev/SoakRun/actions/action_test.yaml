discoveryTests:
- inputPath: ../testdata/new.yaml
  result:
  - {name: suspend, disabled: false}
  - {name: resume, disabled: true}
  - {name: abort, disabled: false}
  - {name: rerun, disabled: true}
- inputPath: ../testdata/running.yaml
  result:
  - {name: suspend, disabled: false}
  - {name: resume, disabled: true}
  - {name: abort, disabled: false}
  - {name: rerun, disabled: true}
- inputPath: ../testdata/suspended.yaml
  result:
  - {name: suspend, disabled: true}
  - {name: resume, disabled: false}
  - {name: abort, disabled: false}
  - {name: rerun, disabled: true}
- inputPath: ../testdata/held.yaml
  result:
  - {name: suspend, disabled: true}
  - {name: resume, disabled: false}
  - {name: abort, disabled: false}
  - {name: rerun, disabled: true}
- inputPath: ../testdata/failed.yaml
  result:
  - {name: suspend, disabled: true}
  - {name: resume, disabled: true}
  - {name: abort, disabled: true}
  - {name: rerun, disabled: false}
actionTests:
- {action: suspend, inputPath: ../testdata/running.yaml, expectedOutputPath: testdata/suspend.yaml}
- {action: resume, inputPath: ../testdata/suspended.yaml, expectedOutputPath: testdata/resume.yaml}
- {action: abort, inputPath: ../testdata/running.yaml, expectedOutputPath: testdata/abort.yaml}
- {action: rerun, inputPath: ../testdata/aborted.yaml, expectedOutputPath: testdata/rerun.yaml}
