# Disaster recovery with two management hubs. Each cycle moves the managed clusters to the other hub.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata:
  name: hub-switchover
  namespace: hub-soak
spec:
  serviceAccountName: switchover
  templateRef: {name: hub-switchover}
  cycles: 20
  duration: 8h
  cooldown: 30s
  clusters:
    - {name: hub-a}                                         # the operator's cluster
    - {name: hub-b, kubeconfigSecretRef: {name: hub-b}}
  roles: {primary: hub-a, secondary: hub-b}
  roleSwapPolicy: AfterSuccess
  parameters:
    - {name: method, value: passive}                        # or full
    - {name: oldHubAction, value: secondary}                # or decommission, or none
    - {name: fault, value: random}                          # or none, pause-backup, delay-restore, kill-observability-pod
    - {name: faultPhase, value: activation}
    - {name: faultTime, value: 30s}
