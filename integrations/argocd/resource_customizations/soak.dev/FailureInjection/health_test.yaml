tests:
- inputPath: testdata/new.yaml
  healthStatus: {status: Progressing, message: Waiting for the operator}
- inputPath: testdata/injected.yaml
  healthStatus: {status: Progressing, message: 'The fault is active until 2026-12-25T02:34:43Z'}
- inputPath: testdata/recovered.yaml
  healthStatus: {status: Healthy, message: The fault has ended}
- inputPath: testdata/failed.yaml
  healthStatus: {status: Degraded, message: ConfigMap pipeline/missing does not exist}
