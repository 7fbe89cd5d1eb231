# Each cycle injects a random fault.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: raft-soak
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  cycles: 6
