apiVersion: soak.dev/v1alpha1
kind: SoakSearch
metadata: {name: bug, generation: 1}
spec: {serviceAccountName: soak}
status:
  observedGeneration: 1
  phase: Inconclusive
  reason: BudgetSpent
  finishedAt: '2026-12-30T19:00:00Z'
  message: The budget of 200 runs is spent
