# Run for a day. `cargo xtask example ci-soak --hours N` replaces the number of hours.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: ci-soak, namespace: ci-soak}
spec:
  serviceAccountName: soak
  templateRef: {name: ci-soak}
  parameters:
    - {name: hours, value: "24"}
    - {name: pause, value: 1m}
