apiVersion: soak.dev/v1alpha1
kind: SoakTemplate
metadata: {name: invalid, generation: 1}
spec: {}
status:
  conditions:
  - {type: Ready, status: 'False', reason: InvalidSpec, message: 'spec.runSpec.cycels: unknown field; must be one of abort, activeDeadline, cleanup, cleanupTimeout, clusters, cooldown, criteria, cycleTimeout,
      cycles, dryRun, duration, failurePolicy, failureRules, holdOnFailure, injections, monitors, mutex, notifications, parameters, phases, rerunToken, results, resumeToken, roleSwapPolicy, roles, seed,
      serviceAccountName, setup, setupTimeout, snapshots, suspend, suspendedTimePolicy, templateRef, ttlAfterFinished'}
  observedGeneration: 1
