# The strategy semantic is 15 % slower.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: slow-strategy, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: load}
  parameters: [{name: switches, value: "slow=0.15"}]
