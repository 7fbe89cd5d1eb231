# This run must fail. It is minority-partition with serializable reads, which the isolated member answers with outdated values.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: stale-reads
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: isolate-follower}
    - {name: reads, value: serializable}
