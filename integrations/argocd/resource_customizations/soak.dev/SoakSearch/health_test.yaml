tests:
- inputPath: testdata/new.yaml
  healthStatus: {status: Progressing, message: Waiting for the operator}
- inputPath: testdata/running.yaml
  healthStatus: {status: Progressing, message: Run bug-4f2a1-1 tests 8}
- inputPath: testdata/suspended.yaml
  healthStatus: {status: Suspended, message: No runs start until spec.suspend is unset}
- inputPath: testdata/answered.yaml
  healthStatus: {status: Healthy, message: 6 is the first bad version}
- inputPath: testdata/slower.yaml
  healthStatus: {status: Degraded, message: 2 is slower than 1}
- inputPath: testdata/inconclusive.yaml
  healthStatus: {status: Degraded, message: The budget of 200 runs is spent}
