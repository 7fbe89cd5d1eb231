tests:
- inputPath: testdata/new.yaml
  healthStatus: {status: Progressing, message: Waiting for the operator}
- inputPath: testdata/ready.yaml
  healthStatus: {status: Healthy, message: runs can use the template}
- inputPath: testdata/invalid.yaml
  healthStatus: {status: Degraded, message: 'spec.runSpec.cycels: unknown field; must be one of abort, activeDeadline, cleanup, cleanupTimeout, clusters, cooldown, criteria, cycleTimeout, cycles, dryRun,
      duration, failurePolicy, failureRules, holdOnFailure, injections, monitors, mutex, notifications, parameters, phases, rerunToken, results, resumeToken, roleSwapPolicy, roles, seed, serviceAccountName,
      setup, setupTimeout, snapshots, suspend, suspendedTimePolicy, templateRef, ttlAfterFinished'}
