# Kustomization that becomes ready when its runs have succeeded. Requires Flux 2.5. See docs/how-to/use-gitops.md.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: soak, namespace: flux-system}
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
  path: ./soak
  interval: 10m
  prune: true
  wait: true
  timeout: 2h    # must be longer than the run
  healthCheckExprs:
    - apiVersion: soak.dev/v1alpha1
      kind: SoakRun
      # An attempt that a new rerunToken has aborted is not the verdict on the new revision.
      inProgress: "(has(spec.rerunToken) ? spec.rerunToken : '') != (has(status.rerunToken) ? status.rerunToken : '')"
      failed: status.phase in ['Failed', 'Inconclusive', 'Aborted']
      current: status.phase == 'Succeeded'
    - apiVersion: soak.dev/v1alpha1
      kind: FailureInjection
      failed: status.phase == 'Failed' || status.conditions.exists(c, c.type == 'Stalled' && c.status == 'True')
      current: status.phase in ['Recovered', 'Skipped']
    - apiVersion: soak.dev/v1alpha1
      kind: SoakSchedule
      failed: status.conditions.exists(c, c.type == 'Ready' && c.status == 'False')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - apiVersion: soak.dev/v1alpha1
      kind: SoakTemplate
      failed: status.conditions.exists(c, c.type == 'Ready' && c.status == 'False')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
