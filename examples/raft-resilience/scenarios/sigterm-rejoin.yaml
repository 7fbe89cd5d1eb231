# Terminates a follower with SIGTERM during writes. The follower must restart and join the cluster again.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: sigterm-rejoin
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: terminate-follower}
