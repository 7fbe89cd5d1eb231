# Drops 10 % of the packets from the other members to the leader. TCP repeats them, so some writes are slow, but none is lost.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: packet-loss
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: lose-packets}
  criteria:
    checks:
      - {name: lost-packets, metric: steps.lose-packets.outputs.packetsDropped, statistic: Min, min: 20}
