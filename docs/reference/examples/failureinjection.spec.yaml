# This injection sets nearly all fields. Most need only serviceAccountName, target, duration and a fault.
apiVersion: soak.dev/v1alpha1
kind: FailureInjection
metadata: {name: kill-leader, namespace: shop}
spec:
  serviceAccountName: soak
  # kubeconfigSecretRef: {name: hub-b, key: kubeconfig}    # for a fault on another cluster
  startAt: "2027-01-31T22:00:00Z"
  startingDeadline: 10m
  forbiddenTimes: [{days: [Mon, Fri], from: "09:00", until: "17:00", timeZone: Europe/Berlin}]
  duration: 1m
  target:
    # apiVersion and kind are only for delete, scale and patch
    namespace: shop
    selector: {matchLabels: {app: etcd}}         # or the name of one object
    owner: {kind: StatefulSet, name: etcd}
    filter: object.status.phase == 'Running'
    probe:                                       # selects the pod that responds that it is the leader
      method: POST
      url: http://${object.status.podIP}:2379/v3/maintenance/status
      headers: [{name: Content-Type, value: application/json}]
      body: "{}"
      successCondition: response.json.leader == response.json.header.member_id
    count: 1                                     # or percent: 50
    order: Random                                # or Oldest, or Newest
    # skip: 1                                    # only for Oldest
    groupBy: Zone                                # the targets are in one random zone, or on one Node
  onNoTarget: Wait
  alternatives:                                  # or a single fault, such as podKill: {}
    - {name: kill, podKill: {}}
    - {name: pause, process: {signal: SIGSTOP}}
  seed: 42
  effect:
    objectRef: {apiVersion: apps/v1, kind: StatefulSet, name: etcd, namespace: shop}
    successCondition: "!ready(object)"
    timeout: 20s                                 # only for faults without a duration
  recovery:
    objectRef: {apiVersion: apps/v1, kind: StatefulSet, name: etcd, namespace: shop}
    successCondition: ready(object)
    # load: shop                                 # only in a run
    # monitor: pods                              # only in a run
    # examine: true                              # only together with load or monitor
    # minDuration: 30s                           # only for an examined Reset
    # pause: 12m                                 # only with network.idleFor
    timeout: 2m
  dryRun: false
  abort: false
  ttlAfterFinished: 1d
