discoveryTests:
- inputPath: ../testdata/ready.yaml
  result:
  - {name: suspend, disabled: false}
  - {name: resume, disabled: true}
- inputPath: ../testdata/suspended.yaml
  result:
  - {name: suspend, disabled: true}
  - {name: resume, disabled: false}
actionTests:
- {action: suspend, inputPath: ../testdata/ready.yaml, expectedOutputPath: testdata/suspend.yaml}
- {action: resume, inputPath: ../testdata/suspended.yaml, expectedOutputPath: testdata/resume.yaml}
