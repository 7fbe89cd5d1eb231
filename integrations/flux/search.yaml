# Kustomization that becomes ready when its searches have an answer, unless a candidate is slower. Requires Flux 2.5.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: search, namespace: flux-system}
spec:
  sourceRef: {kind: GitRepository, name: flux-system}
  path: ./search
  interval: 10m
  prune: true
  wait: true
  timeout: 24h    # must be as long as maxDuration
  healthCheckExprs:
    - apiVersion: soak.dev/v1alpha1
      kind: SoakSearch
      failed: status.phase in ['Failed', 'Inconclusive', 'Aborted'] || (has(status.answer) && has(status.answer.slower) && status.answer.slower)
      current: status.phase == 'Succeeded'
