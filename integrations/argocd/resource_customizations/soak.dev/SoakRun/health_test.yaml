tests:
- inputPath: testdata/new.yaml
  healthStatus: {status: Progressing, message: Waiting for the operator}
- inputPath: testdata/running.yaml
  healthStatus: {status: Progressing, message: Running (0/1 cycles)}
- inputPath: testdata/stalled.yaml
  healthStatus: {status: Progressing, message: 'NotFound: service account pipeline/missing does not exist; create it, or set spec.serviceAccountName to another one (0/1 cycles)'}
- inputPath: testdata/suspended.yaml
  healthStatus: {status: Suspended, message: 'Suspended: No new steps start until spec.suspend is unset'}
- inputPath: testdata/held.yaml
  healthStatus: {status: Suspended, message: 'HeldOnFailure: The pods and objects of failed cycle 1 stay until 2026-12-25T03:29:44Z. To continue now, run `kubectl soak resume held`'}
- inputPath: testdata/succeeded.yaml
  healthStatus: {status: Healthy, message: 'CriteriaMet: 1 of 1 cycles succeeded'}
- inputPath: testdata/failed.yaml
  healthStatus: {status: Degraded, message: 'CriteriaNotMet: 0 of 1 cycles succeeded; all cycles must succeed; cycle 1: AssertionFailed: work: step step: `cycle.number > 5` is false'}
- inputPath: testdata/inconclusive.yaml
  healthStatus: {status: Degraded, message: 'Inconclusive: 1 of 1 cycles succeeded: 1.000 (0.000-1.000) at 0.95 confidence; more cycles are needed to confirm the required success rate of 0.9'}
- inputPath: testdata/aborted.yaml
  healthStatus: {status: Degraded, message: 'Aborted: spec.abort was set'}
- inputPath: testdata/rerun.yaml
  healthStatus: {status: Progressing, message: Waiting for the operator}
