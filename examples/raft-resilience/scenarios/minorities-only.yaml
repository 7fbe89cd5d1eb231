# Splits five members into groups of two, two and one. No write is acknowledged until the groups are connected again.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: minorities-only
  namespace: raft-soak
spec:
  serviceAccountName: raft-soak
  templateRef: {name: raft}
  parameters:
    - {name: fault, value: split-into-minorities}
    - {name: members, value: "5"}
    - {name: quorum, value: lost}
