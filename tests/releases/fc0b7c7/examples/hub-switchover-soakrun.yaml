# A disaster-recovery switchover between two management hubs, again and again: each cycle moves the clusters to the other hub.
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
  targets:
    - {name: hub-a}                                         # the cluster that the operator runs in
    - {name: hub-b, kubeconfigSecretRef: {name: hub-b}}
  roles: {primary: hub-a, secondary: hub-b, rotate: AfterSuccess}
  parameters:
    - {name: method, value: passive}                        # or full
    - {name: oldHubAction, value: secondary}                # or decommission
    - {name: faultTime, value: 30s}
