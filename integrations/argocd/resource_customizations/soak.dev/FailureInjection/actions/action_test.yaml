discoveryTests:
- inputPath: ../testdata/injected.yaml
  result:
  - {name: abort, disabled: false}
- inputPath: ../testdata/recovered.yaml
  result:
  - {name: abort, disabled: true}
actionTests:
- {action: abort, inputPath: ../testdata/injected.yaml, expectedOutputPath: testdata/abort.yaml}
