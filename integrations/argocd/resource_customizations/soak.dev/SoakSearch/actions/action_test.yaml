discoveryTests:
- inputPath: ../testdata/new.yaml
  result:
  - {name: suspend, disabled: false}
  - {name: resume, disabled: true}
  - {name: abort, disabled: false}
- inputPath: ../testdata/suspended.yaml
  result:
  - {name: suspend, disabled: true}
  - {name: resume, disabled: false}
  - {name: abort, disabled: false}
- inputPath: ../testdata/answered.yaml
  result:
  - {name: suspend, disabled: true}
  - {name: resume, disabled: true}
  - {name: abort, disabled: true}
actionTests:
- {action: suspend, inputPath: ../testdata/running.yaml, expectedOutputPath: testdata/suspend.yaml}
- {action: resume, inputPath: ../testdata/suspended.yaml, expectedOutputPath: testdata/resume.yaml}
- {action: abort, inputPath: ../testdata/running.yaml, expectedOutputPath: testdata/abort.yaml}
