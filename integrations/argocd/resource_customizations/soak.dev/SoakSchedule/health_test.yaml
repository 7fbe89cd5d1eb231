tests:
- inputPath: testdata/new.yaml
  healthStatus: {status: Progressing, message: Waiting for the operator}
- inputPath: testdata/ready.yaml
  healthStatus: {status: Healthy, message: 'The next run is scheduled for 2026-12-26T00:00:00Z'}
- inputPath: testdata/suspended.yaml
  healthStatus: {status: Healthy, message: No runs are created until spec.suspend is unset}
- inputPath: testdata/invalid.yaml
  healthStatus: {status: Degraded, message: 'spec.schedule: `0 25 * * *` is invalid: Component error: Number out of bounds.'}
