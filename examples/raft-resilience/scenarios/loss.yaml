# Drops 20 % of the packets from the other members to the leader. TCP repeats them, so some writes are slow, but none is lost.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: loss
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: lose-packets}
    - {name: loss, value: "20"}
  criteria:
    checks:
      - {name: lost-packets, metric: steps.lose-packets.outputs.packetsDropped, statistic: Min, min: 20}
      - name: lost-share
        metric: steps.lose-packets.outputs.packetsDropped
        statistic: Ratio
        per: steps.lose-packets.outputs.packets
        min: "0.13"
        max: "0.27"
