# Generated from crates/api by `cargo xtask generate`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: failureinjections.soak.dev
spec:
  group: soak.dev
  names:
    categories:
    - soak
    kind: FailureInjection
    plural: failureinjections
    shortNames:
    - fi
    singular: failureinjection
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .status.fault
      name: Fault
      type: string
    - description: Affected objects
      jsonPath: .status['target','targetSummary']
      name: Targets
      type: string
    - jsonPath: .status.deadline
      name: Deadline
      priority: 1
      type: string
    - jsonPath: .status.timeToRecover
      name: Recovery
      type: string
    - jsonPath: .status.reason
      name: Reason
      type: string
    - jsonPath: .status.message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: FailureInjection injects one fault and always reverts it.
        properties:
          spec:
            description: Specification of an injection.
            properties:
              abort:
                description: Whether to abort the injection. An active fault is reverted immediately. A fault that is not active yet is not injected.
                type: boolean
              alternatives:
                description: Faults of which one is selected at random. Set either this field or a single fault.
                items:
                  description: Fault that can be selected at random.
                  properties:
                    clients:
                      description: Fault that sends pods clients that abort, connect and close, come in a burst, or request unknown paths.
                      nullable: true
                      properties:
                        behavior:
                          description: 'Behavior of the clients. `Abort`: half leave right after the request, and half after the first byte of the response. `ConnectAndClose`: they close without a byte. `Burst`: they send all requests at once. `UnknownPaths`: each one requests another path that doesn''t exist.'
                          enum:
                          - Abort
                          - ConnectAndClose
                          - Burst
                          - UnknownPaths
                          type: string
                        count:
                          description: Number of clients for each pod, from 1 to 10,000, or to 500 for a burst. Defaults to 100 for `Burst`, to 500 for `UnknownPaths`, and otherwise to 300.
                          maximum: 10000.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        https:
                          description: Whether the clients use HTTPS without verifying the certificate. Only without `load`, which has its own settings.
                          type: boolean
                        load:
                          description: Name of a built-in load of the run, whose requests, credentials and pod template the clients use. They send only the requests with `GET` or `HEAD`, unless `request` names another one.
                          maxLength: 128
                          minLength: 1
                          nullable: true
                          type: string
                        loadSpec:
                          description: Fields of the load, as in `spec.loads` of a run, without `name`. An `inject` step sets them from `load`.
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        path:
                          description: Path that the clients request with `GET`, such as `/items/1`, instead of the requests of a load.
                          maxLength: 2048
                          minLength: 1
                          nullable: true
                          type: string
                        port:
                          description: Port of the pod. Defaults to the only TCP port of its application, or to the one with the name `http` or the number in the URL.
                          maximum: 65535.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        rate:
                          description: Number of clients per second, from 1 to 500. Together, they can take at most 2m. Defaults to 60 for `Abort`, and otherwise to 100. A burst ignores it.
                          maximum: 500.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        request:
                          description: Name of the only request of `load` that the clients send.
                          maxLength: 256
                          minLength: 1
                          nullable: true
                          type: string
                      required:
                      - behavior
                      type: object
                    delete:
                      description: Fault that deletes objects of any kind, and can create them again.
                      nullable: true
                      properties:
                        restore:
                          description: Whether to create the objects again when the fault ends, with their previous spec, labels and annotations. Objects that another client has created again by then are not changed.
                          type: boolean
                      type: object
                    dns:
                      description: Fault that lets the DNS lookups of pods time out. Requires a helper pod on the node.
                      nullable: true
                      properties:
                        servers:
                          description: IP addresses of the name servers to block. Defaults to all name servers of the pod.
                          items:
                            maxLength: 64
                            minLength: 1
                            type: string
                          maxItems: 8
                          type: array
                      type: object
                    name:
                      description: Name of the alternative. If it is selected, `status.fault` shows the name.
                      maxLength: 40
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    network:
                      description: Fault that cuts pods off from their peers, breaks their connections, or adds delay, loss or a limit of the bandwidth. The default mode requires a helper pod on the node.
                      nullable: true
                      properties:
                        addresses:
                          description: IP addresses and CIDR ranges of peers, such as `10.0.0.7` or `10.1.0.0/16`.
                          items:
                            maxLength: 64
                            minLength: 1
                            type: string
                          maxItems: 64
                          type: array
                        allowNoPeers:
                          description: Whether the cycle can succeed although the fault has affected no packet, as for a pod that calls nothing. The verdict then says so.
                          type: boolean
                        bandwidth:
                          description: Highest rate at which packets arrive, in `kbit`, `Mbit` or `Gbit` per second, such as `8Mbit`.
                          maxLength: 16
                          nullable: true
                          type: string
                        connections:
                          description: Effect on the connections with the peers.
                          enum:
                          - Stall
                          - Reset
                          - Dead
                          nullable: true
                          type: string
                        countTraffic:
                          description: Whether to count the traffic with each peer for 2s before the fault starts. Requires `connections`.
                          type: boolean
                        delay:
                          description: Time by which each packet is late, such as `200ms`. A round trip takes longer by this time. At most 1m.
                          maxLength: 32
                          nullable: true
                          type: string
                          x-kubernetes-validations:
                          - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                            rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                        except:
                          description: IP addresses and CIDR ranges that the fault doesn't affect, such as the address of the node for probes. Must not be set together with peers other than `outgoing`.
                          items:
                            maxLength: 64
                            minLength: 1
                            type: string
                          maxItems: 64
                          type: array
                        idleFor:
                          description: 'Time without any packet, not even a keep-alive, after which a connection goes silent, as behind a NAT gateway. Requires `connections: Dead`. Without it, all open connections go silent at once.'
                          maxLength: 32
                          nullable: true
                          type: string
                          x-kubernetes-validations:
                          - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                            rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                        jitter:
                          description: Largest random change of the delay in both directions. Packets keep their order. At most `delay`.
                          maxLength: 32
                          nullable: true
                          type: string
                          x-kubernetes-validations:
                          - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                            rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                        loss:
                          description: Share of the packets that are dropped at random, such as `10%`.
                          maxLength: 12
                          nullable: true
                          type: string
                        means:
                          description: 'Removed: use mode.'
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        mode:
                          default: Node
                          description: 'Mechanism that blocks the connections. `Node` (default): a helper pod on the node adds routes, or a packet queue if the fault has `connections`, `delay`, `jitter`, `loss`, `bandwidth`, `outgoing`, `peerService`, `peerHosts` or `ports`. `EphemeralContainer`: a container with only the capability `NET_ADMIN` adds that queue, without a helper on the node. `NetworkPolicy`: a NetworkPolicy, which the network plugin of the cluster must enforce. It can''t isolate one of several pods with the same labels.'
                          enum:
                          - Node
                          - NetworkPolicy
                          - EphemeralContainer
                          type: string
                        outgoing:
                          description: Whether the peers are those of all TCP connections that the pod opens. Excludes loopback, DNS, the Kubernetes API, the pods of the same workload, and the connections that the pod accepts. Must not be set together with other peers.
                          type: boolean
                        peerCount:
                          description: Number of pods that `peerSelector` selects at random, from 1 to 1,000. Defaults to all matching pods. Not for the mode `NetworkPolicy`.
                          maximum: 1000.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        peerHosts:
                          description: Host names of peers, such as `db.example.com`. They are resolved as in the target, when the fault starts.
                          items:
                            maxLength: 253
                            minLength: 1
                            type: string
                          maxItems: 16
                          type: array
                        peerSelector:
                          description: Label selector for peers in the target's namespace. It doesn't include the address of their Service, for which `peerService` exists.
                          properties:
                            matchExpressions:
                              description: Requirements that the labels of the objects must meet.
                              items:
                                properties:
                                  key:
                                    description: Key of the label.
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    description: How the label is compared with the values.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              description: Labels that the objects must have.
                              maxProperties: 32
                              type: object
                          type: object
                        peerService:
                          description: Service that is a peer, with the pods behind it on all their ports.
                          nullable: true
                          properties:
                            name:
                              description: Name of the Service.
                              maxLength: 63
                              minLength: 1
                              type: string
                            namespace:
                              description: Namespace of the Service. Defaults to that of the target.
                              maxLength: 63
                              minLength: 1
                              nullable: true
                              type: string
                          required:
                          - name
                          type: object
                        peers:
                          description: 'Removed: use peerSelector.'
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        ports:
                          description: TCP and UDP ports of the peers or of the target to which the fault is limited. Defaults to all traffic.
                          items:
                            maximum: 65535.0
                            minimum: 1.0
                            type: integer
                          maxItems: 16
                          type: array
                      type: object
                    node:
                      description: Fault that cordons nodes, and can drain them. Evicted pods are not restored.
                      nullable: true
                      properties:
                        drain:
                          description: Whether to evict the pods of the nodes, as `kubectl drain` does. Disruption budgets apply. Pods of DaemonSets, static pods, and pods in namespaces that don't allow injections are not evicted.
                          type: boolean
                        podSelector:
                          description: Label selector for the pods to evict. Requires `drain`. Defaults to all pods.
                          properties:
                            matchExpressions:
                              description: Requirements that the labels of the objects must meet.
                              items:
                                properties:
                                  key:
                                    description: Key of the label.
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    description: How the label is compared with the values.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              description: Labels that the objects must have.
                              maxProperties: 32
                              type: object
                          type: object
                        pods:
                          description: 'Removed: use podSelector.'
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                      type: object
                    patch:
                      description: Fault that changes fields of an object.
                      nullable: true
                      properties:
                        patch:
                          description: Patch to apply. For the type `JSON`, this is a list of operations, otherwise an object. To remove a field, use the type `JSON`, because `kubectl apply` drops null values unless you add `--server-side`.
                          x-kubernetes-preserve-unknown-fields: true
                        type:
                          default: Merge
                          description: 'Type of the patch: `Merge` (JSON merge patch, default), `JSON` (JSON patch) or `Strategic` (strategic merge patch, only for built-in kinds).'
                          enum:
                          - Merge
                          - JSON
                          - Strategic
                          - Json
                          type: string
                      required:
                      - patch
                      type: object
                    podKill:
                      description: Fault that deletes pods. Their controllers create new ones.
                      nullable: true
                      properties:
                        evict:
                          description: Whether to evict the pods, as `kubectl drain` does. The fault then waits for up to a minute while a `PodDisruptionBudget` blocks it. A deletion ignores the budget.
                          type: boolean
                        force:
                          description: Whether to delete the pods immediately, as `kubectl delete --force` does. Must not be set together with `gracePeriod`.
                          type: boolean
                        gracePeriod:
                          description: Time that the pods have to terminate, in whole seconds. Defaults to their `terminationGracePeriodSeconds`.
                          maxLength: 32
                          nullable: true
                          type: string
                          x-kubernetes-validations:
                          - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                            rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                        oneByOne:
                          description: Whether to replace the pods one at a time. Pods that aren't ready are deleted first, lowest ordinal first. Each ready pod is evicted as soon as all others and `recovery.objectRef` are ready, or deleted if the service account can't evict pods.
                          type: boolean
                        withinBudget:
                          description: Whether to affect only as many of the selected pods as their `PodDisruptionBudget` allows at that moment, and at least one. Without a budget, the fault affects one pod.
                          type: boolean
                      type: object
                    process:
                      description: Fault that pauses the processes of a container or sends them a signal. Requires a helper pod on the node.
                      nullable: true
                      properties:
                        container:
                          description: Name of the container. Defaults to the one that `kubectl exec` uses, but skips the proxy of a service mesh.
                          maxLength: 63
                          minLength: 1
                          nullable: true
                          type: string
                        signal:
                          default: SIGSTOP
                          description: Signal to send. `SIGSTOP` (default) pauses the processes until the fault ends. `SIGKILL`, `SIGTERM`, `SIGINT`, `SIGHUP`, `SIGQUIT`, `SIGUSR1` and `SIGUSR2` are sent once.
                          enum:
                          - SIGSTOP
                          - SIGKILL
                          - SIGTERM
                          - SIGINT
                          - SIGHUP
                          - SIGQUIT
                          - SIGUSR1
                          - SIGUSR2
                          - Pause
                          - Kill
                          - Term
                          - Int
                          - Hup
                          - Quit
                          - Usr1
                          - Usr2
                          type: string
                      type: object
                    resource:
                      description: Fault that creates an object, such as a Chaos Mesh experiment, and deletes it when the fault ends.
                      nullable: true
                      properties:
                        failedWhen:
                          description: 'Removed: use failureCondition.'
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        failureCondition:
                          description: CEL condition on `object` under which the injection fails. The operator evaluates it until the fault ends. A missing field counts as false. Any other error fails the injection if the fault is active.
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                        injectedWhen:
                          description: 'Removed: use successCondition.'
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        manifest:
                          description: Manifest of the object, with `apiVersion` and `kind`. `metadata.name` defaults to a generated name, and `metadata.namespace` to the namespace of the injection.
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        successCondition:
                          description: CEL condition on `object` under which the fault is active. By default, the object must exist. A pod must also run, and a Job, Deployment, StatefulSet, ReplicaSet or DaemonSet must have a ready pod.
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                      required:
                      - manifest
                      type: object
                    scale:
                      description: Fault that changes the number of replicas of an object.
                      nullable: true
                      properties:
                        replicas:
                          description: Number of replicas during the fault, from 0 to 10,000.
                          maximum: 10000.0
                          minimum: 0.0
                          type: integer
                      required:
                      - replicas
                      type: object
                    stress:
                      description: Fault that uses CPU, memory or disk on the node of a pod, or within the limits of its container.
                      nullable: true
                      properties:
                        container:
                          description: Name of the container for the scope `Container`. Defaults to the one that `kubectl exec` uses, but skips the proxy of a service mesh.
                          maxLength: 63
                          minLength: 1
                          nullable: true
                          type: string
                        cpuWorkers:
                          description: Number of threads that use CPU time, from 1 to 256.
                          maximum: 256.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        diskMegabytes:
                          description: 'Removed: use ephemeralStorage.'
                          type: integer
                          x-kubernetes-preserve-unknown-fields: true
                        ephemeralStorage:
                          description: Amount of the node's ephemeral storage to use, such as `1Gi`.
                          nullable: true
                          pattern: ^[1-9][0-9]{0,5}(k|M|G|Ki|Mi|Gi)$
                          type: string
                        memory:
                          description: Amount of memory to use, such as `256Mi`.
                          nullable: true
                          pattern: ^[1-9][0-9]{0,5}(k|M|G|Ki|Mi|Gi)$
                          type: string
                        memoryMegabytes:
                          description: 'Removed: use memory.'
                          type: integer
                          x-kubernetes-preserve-unknown-fields: true
                        scope:
                          description: Resources that a `stress` fault competes for.
                          enum:
                          - Node
                          - Container
                          nullable: true
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: at least one of cpuWorkers, memory and ephemeralStorage is required
                        rule: has(self.cpuWorkers) || (has(self.memory) || has(self.memoryMegabytes)) || (has(self.ephemeralStorage) || has(self.diskMegabytes))
                    target:
                      description: Objects that the fault affects. Defaults to the `target` of the injection.
                      nullable: true
                      properties:
                        apiVersion:
                          description: API version of the objects, such as `apps/v1`. Required for `delete`, `scale` and `patch` faults. Other faults affect only pods or nodes.
                          maxLength: 317
                          minLength: 1
                          nullable: true
                          type: string
                        count:
                          description: Number of matching objects to select at random, from 1 to 64. Defaults to 1. If fewer objects match, all of them are selected.
                          maximum: 64.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        filter:
                          description: CEL condition on `object`, such as `object.status.phase == 'Running'`. Only objects for which it is true are selected.
                          maxLength: 4096
                          minLength: 1
                          nullable: true
                          type: string
                        groupBy:
                          description: Place of a pod.
                          enum:
                          - Node
                          - Zone
                          nullable: true
                          type: string
                        kind:
                          description: Kind of the objects, such as `StatefulSet`. Required for `delete`, `scale` and `patch` faults. Other faults affect only pods or nodes.
                          maxLength: 63
                          minLength: 1
                          nullable: true
                          type: string
                        labelSelector:
                          description: 'Removed: use selector.'
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        name:
                          description: Name of a single object. Must not be set together with `selector`, `count` or `percent`.
                          maxLength: 253
                          minLength: 1
                          nullable: true
                          type: string
                        namespace:
                          description: Namespace of the objects. Defaults to the namespace of the injection.
                          maxLength: 253
                          minLength: 1
                          nullable: true
                          type: string
                        order:
                          description: Order in which targets are selected.
                          enum:
                          - Random
                          - Oldest
                          - Newest
                          nullable: true
                          type: string
                        owner:
                          description: Workload that the objects must also belong to, so that the fault doesn't affect other pods with the same labels. Defaults to any.
                          nullable: true
                          properties:
                            kind:
                              description: Kind of the workload, such as `Deployment` or `StatefulSet`.
                              maxLength: 63
                              minLength: 1
                              type: string
                            name:
                              description: Name of the workload.
                              maxLength: 1024
                              minLength: 1
                              type: string
                          required:
                          - kind
                          - name
                          type: object
                        percent:
                          description: Percentage of the matching objects to select at random, from 1 to 100. The number of objects is rounded up.
                          maximum: 100.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        probe:
                          anyOf:
                          - required:
                            - successCondition
                          - required:
                            - expect
                          description: HTTP request that is sent for each object. Only objects whose response meets the condition are selected, for example the leader of a database.
                          nullable: true
                          properties:
                            auth:
                              description: Credentials from a Secret, which the service account must be able to read.
                              nullable: true
                              properties:
                                basic:
                                  description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                                  nullable: true
                                  properties:
                                    secretName:
                                      description: Name of the Secret.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - secretName
                                  type: object
                                bearerToken:
                                  description: Secret with a bearer token.
                                  nullable: true
                                  properties:
                                    configMapKeyRef:
                                      description: Key of a ConfigMap.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                    secretKeyRef:
                                      description: Key of a Secret.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                  type: object
                              type: object
                            body:
                              description: Body of the request. It can contain expressions on `object`.
                              maxLength: 16384
                              nullable: true
                              type: string
                            expect:
                              description: 'Removed: use successCondition.'
                              type: string
                              x-kubernetes-preserve-unknown-fields: true
                            headers:
                              description: HTTP headers of the request.
                              items:
                                description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                                properties:
                                  name:
                                    description: Name of the header.
                                    maxLength: 256
                                    minLength: 1
                                    type: string
                                  value:
                                    description: Value of the header.
                                    maxLength: 4096
                                    nullable: true
                                    type: string
                                  valueFrom:
                                    description: Secret or ConfigMap with the value of the header.
                                    nullable: true
                                    properties:
                                      configMapKeyRef:
                                        description: Key of a ConfigMap.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                      secretKeyRef:
                                        description: Key of a Secret.
                                        nullable: true
                                        properties:
                                          key:
                                            description: Key of the value.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                          name:
                                            description: Name of the object.
                                            maxLength: 253
                                            minLength: 1
                                            type: string
                                        required:
                                        - key
                                        - name
                                        type: object
                                    type: object
                                required:
                                - name
                                type: object
                              maxItems: 16
                              type: array
                              x-kubernetes-list-map-keys:
                              - name
                              x-kubernetes-list-type: map
                            method:
                              description: 'HTTP method: `GET` (default), `HEAD`, `POST` or `PUT`.'
                              nullable: true
                              pattern: ^(GET|HEAD|POST|PUT)$
                              type: string
                            successCondition:
                              description: CEL condition on `response` and `object` under which the probe succeeds. `response` has `status`, `headers`, `body` and `json`. `object` is the possible target, or the object in `objectRef`. Without a response within 3s, the probe fails, except in `effect`.
                              maxLength: 4096
                              minLength: 1
                              type: string
                            tls:
                              description: Certificates for a URL with the scheme `https`.
                              nullable: true
                              properties:
                                caBundle:
                                  description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                                  maxLength: 65536
                                  nullable: true
                                  type: string
                                caBundleFrom:
                                  description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                                  nullable: true
                                  properties:
                                    configMapKeyRef:
                                      description: Key of a ConfigMap.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                    secretKeyRef:
                                      description: Key of a Secret.
                                      nullable: true
                                      properties:
                                        key:
                                          description: Key of the value.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                        name:
                                          description: Name of the object.
                                          maxLength: 253
                                          minLength: 1
                                          type: string
                                      required:
                                      - key
                                      - name
                                      type: object
                                  type: object
                                clientCertificate:
                                  description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                                  nullable: true
                                  properties:
                                    secretName:
                                      description: Name of the Secret.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - secretName
                                  type: object
                                insecureSkipVerify:
                                  description: Whether to accept any certificate of the server, such as a self-signed one.
                                  type: boolean
                                serverName:
                                  description: Name that the certificate of the server must have. Defaults to the host of the URL.
                                  maxLength: 253
                                  minLength: 1
                                  nullable: true
                                  type: string
                              type: object
                            url:
                              description: URL of the request. It can contain expressions on `object`, such as `http://${object.status.podIP}:2379/health`. The operator sends the request, so the host name of a Service must include its namespace, as in `http://shop.shop.svc`.
                              maxLength: 2048
                              minLength: 1
                              type: string
                          required:
                          - url
                          type: object
                        selector:
                          description: Label selector for the objects.
                          properties:
                            matchExpressions:
                              description: Requirements that the labels of the objects must meet.
                              items:
                                properties:
                                  key:
                                    description: Key of the label.
                                    maxLength: 1024
                                    type: string
                                  operator:
                                    description: How the label is compared with the values.
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                    type: string
                                  values:
                                    description: Values for `In` and `NotIn`.
                                    items:
                                      maxLength: 1024
                                      type: string
                                    maxItems: 32
                                    type: array
                                required:
                                - key
                                - operator
                                type: object
                              maxItems: 32
                              type: array
                            matchLabels:
                              additionalProperties:
                                maxLength: 1024
                                type: string
                              description: Labels that the objects must have.
                              maxProperties: 32
                              type: object
                          type: object
                        skip:
                          description: Number of objects at the start of `order` that aren't selected, unless no other one matches. The recovery of a load also waits for these pods. Requires the order `Oldest`.
                          maximum: 64.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                      type: object
                      x-kubernetes-validations:
                      - message: count and percent must not be set together
                        rule: '!(has(self.count) && has(self.percent))'
                      - message: name must not be set together with selector, count or percent
                        rule: '!(has(self.name) && ((has(self.selector) || has(self.labelSelector)) || has(self.count) || has(self.percent)))'
                    toxiproxy:
                      description: Fault that adds a toxic to proxies of a Toxiproxy server, or disables the proxies.
                      nullable: true
                      properties:
                        attributes:
                          additionalProperties:
                            format: int64
                            type: integer
                          description: Attributes of the toxic, in the units of Toxiproxy. `latency`, `jitter` and `timeout` are in milliseconds, and `rate` is in KB/s.
                          maxProperties: 8
                          type: object
                        direction:
                          description: 'Removed: use stream.'
                          type: string
                          x-kubernetes-preserve-unknown-fields: true
                        disabled:
                          description: Whether to disable the proxies instead of adding a toxic. This closes their connections and rejects new ones.
                          type: boolean
                        proxies:
                          description: Names of the proxies. A name can end in `*`, which matches any characters. Each name must match a proxy.
                          items:
                            maxLength: 253
                            minLength: 1
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                        stream:
                          default: Downstream
                          description: 'Direction of the data that the toxic affects: `Downstream` (default) from the server to the client, or `Upstream` from the client to the server.'
                          enum:
                          - Downstream
                          - Upstream
                          - ToClient
                          - ToServer
                          type: string
                        toxicityPercent:
                          description: Percentage of connections that the toxic affects, from 1 to 100. Defaults to 100.
                          maximum: 100.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        type:
                          description: 'Type of the toxic: `latency`, `bandwidth`, `slow_close`, `timeout`, `reset_peer`, `slicer` or `limit_data`. Required, unless `disabled` is set.'
                          nullable: true
                          pattern: ^(latency|bandwidth|slow_close|timeout|reset_peer|slicer|limit_data)$
                          type: string
                        url:
                          description: URL of the server's API, such as `http://toxiproxy.team-a.svc:8474`. The operator sends the requests, so the host name of a Service must include its namespace.
                          maxLength: 2048
                          minLength: 1
                          pattern: ^https?://
                          type: string
                      required:
                      - proxies
                      - url
                      type: object
                      x-kubernetes-validations:
                      - message: 'either type or disabled: true is required'
                        rule: has(self.type) != (has(self.disabled) && self.disabled)
                    volumeFill:
                      description: Fault that fills a volume of a pod.
                      nullable: true
                      properties:
                        container:
                          description: Name of the container that mounts the volume. Defaults to the one that `kubectl exec` uses, but skips the proxy of a service mesh.
                          maxLength: 63
                          minLength: 1
                          nullable: true
                          type: string
                        remaining:
                          description: Space that remains, such as `10Mi`. Must not be set together with `usedPercent`.
                          nullable: true
                          pattern: ^[1-9][0-9]{0,5}(k|M|G|Ki|Mi|Gi)$
                          type: string
                        usedPercent:
                          description: Share of the volume that is in use during the fault, from 1 to 100. Defaults to 100.
                          maximum: 100.0
                          minimum: 1.0
                          nullable: true
                          type: integer
                        volume:
                          description: 'Name of the volume in the pod: a claim, or an `emptyDir` in memory with a `sizeLimit`. Required if the container has several.'
                          maxLength: 63
                          minLength: 1
                          nullable: true
                          type: string
                      type: object
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - message: an alternative must have exactly one of podKill, delete, scale, patch, process, network, clients, dns, toxiproxy, stress, volumeFill, node, resource
                    rule: '[has(self.podKill), has(self.delete), has(self.scale), has(self.patch), has(self.process), has(self.network), has(self.clients), has(self.dns), has(self.toxiproxy), has(self.stress), has(self.volumeFill), has(self.node), has(self.resource)].exists_one(set, set)'
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              clients:
                description: Fault that sends pods clients that abort, connect and close, come in a burst, or request unknown paths.
                nullable: true
                properties:
                  behavior:
                    description: 'Behavior of the clients. `Abort`: half leave right after the request, and half after the first byte of the response. `ConnectAndClose`: they close without a byte. `Burst`: they send all requests at once. `UnknownPaths`: each one requests another path that doesn''t exist.'
                    enum:
                    - Abort
                    - ConnectAndClose
                    - Burst
                    - UnknownPaths
                    type: string
                  count:
                    description: Number of clients for each pod, from 1 to 10,000, or to 500 for a burst. Defaults to 100 for `Burst`, to 500 for `UnknownPaths`, and otherwise to 300.
                    maximum: 10000.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  https:
                    description: Whether the clients use HTTPS without verifying the certificate. Only without `load`, which has its own settings.
                    type: boolean
                  load:
                    description: Name of a built-in load of the run, whose requests, credentials and pod template the clients use. They send only the requests with `GET` or `HEAD`, unless `request` names another one.
                    maxLength: 128
                    minLength: 1
                    nullable: true
                    type: string
                  loadSpec:
                    description: Fields of the load, as in `spec.loads` of a run, without `name`. An `inject` step sets them from `load`.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  path:
                    description: Path that the clients request with `GET`, such as `/items/1`, instead of the requests of a load.
                    maxLength: 2048
                    minLength: 1
                    nullable: true
                    type: string
                  port:
                    description: Port of the pod. Defaults to the only TCP port of its application, or to the one with the name `http` or the number in the URL.
                    maximum: 65535.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  rate:
                    description: Number of clients per second, from 1 to 500. Together, they can take at most 2m. Defaults to 60 for `Abort`, and otherwise to 100. A burst ignores it.
                    maximum: 500.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  request:
                    description: Name of the only request of `load` that the clients send.
                    maxLength: 256
                    minLength: 1
                    nullable: true
                    type: string
                required:
                - behavior
                type: object
              delete:
                description: Fault that deletes objects of any kind, and can create them again.
                nullable: true
                properties:
                  restore:
                    description: Whether to create the objects again when the fault ends, with their previous spec, labels and annotations. Objects that another client has created again by then are not changed.
                    type: boolean
                type: object
              dns:
                description: Fault that lets the DNS lookups of pods time out. Requires a helper pod on the node.
                nullable: true
                properties:
                  servers:
                    description: IP addresses of the name servers to block. Defaults to all name servers of the pod.
                    items:
                      maxLength: 64
                      minLength: 1
                      type: string
                    maxItems: 8
                    type: array
                type: object
              dryRun:
                description: Whether to only select the targets and validate the fault. `status.preview` then lists the targets.
                type: boolean
              duration:
                description: Time for which the fault is active. Required for all faults that are reverted. `podKill`, `clients`, `delete` without `restore`, and `process` with a signal other than `SIGSTOP` ignore it.
                maxLength: 32
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                  rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                - message: must be longer than 0s
                  rule: self.matches('[1-9]')
              effect:
                description: Condition that must become true while the fault is active. Otherwise, the injection ends with the reason `NoEffect`, and its cycle is inconclusive.
                nullable: true
                properties:
                  objectRef:
                    description: Object that shows the effect. Requires `successCondition`.
                    nullable: true
                    properties:
                      apiVersion:
                        description: API version of the object, such as `apps/v1`.
                        maxLength: 317
                        minLength: 1
                        type: string
                      kind:
                        description: Kind of the object, such as `StatefulSet`.
                        maxLength: 63
                        minLength: 1
                        type: string
                      name:
                        description: Name of the object.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      namespace:
                        description: Namespace of the object. Defaults to the namespace of the run or injection.
                        maxLength: 1024
                        nullable: true
                        type: string
                    required:
                    - apiVersion
                    - kind
                    - name
                    type: object
                  probe:
                    description: HTTP request whose response shows the effect. It is repeated every 500ms. Without a response, `response.status` is 0.
                    nullable: true
                    properties:
                      auth:
                        description: Credentials from a Secret, which the service account must be able to read.
                        nullable: true
                        properties:
                          basic:
                            description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                            nullable: true
                            properties:
                              secretName:
                                description: Name of the Secret.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - secretName
                            type: object
                          bearerToken:
                            description: Secret with a bearer token.
                            nullable: true
                            properties:
                              configMapKeyRef:
                                description: Key of a ConfigMap.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                              secretKeyRef:
                                description: Key of a Secret.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                            type: object
                        type: object
                      body:
                        description: Body of the request. It can contain expressions on `object`.
                        maxLength: 16384
                        nullable: true
                        type: string
                      headers:
                        description: HTTP headers of the request.
                        items:
                          description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                          properties:
                            name:
                              description: Name of the header.
                              maxLength: 256
                              minLength: 1
                              type: string
                            value:
                              description: Value of the header.
                              maxLength: 4096
                              nullable: true
                              type: string
                            valueFrom:
                              description: Secret or ConfigMap with the value of the header.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                          required:
                          - name
                          type: object
                        maxItems: 16
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      method:
                        description: 'HTTP method: `GET` (default), `HEAD`, `POST` or `PUT`.'
                        nullable: true
                        pattern: ^(GET|HEAD|POST|PUT)$
                        type: string
                      successCondition:
                        description: CEL condition on `response` and `object` under which the probe succeeds. `response` has `status`, `headers`, `body` and `json`. `object` is the possible target, or the object in `objectRef`. Without a response within 3s, the probe fails, except in `effect`.
                        maxLength: 4096
                        minLength: 1
                        type: string
                      tls:
                        description: Certificates for a URL with the scheme `https`.
                        nullable: true
                        properties:
                          caBundle:
                            description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                            maxLength: 65536
                            nullable: true
                            type: string
                          caBundleFrom:
                            description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                            nullable: true
                            properties:
                              configMapKeyRef:
                                description: Key of a ConfigMap.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                              secretKeyRef:
                                description: Key of a Secret.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                            type: object
                          clientCertificate:
                            description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                            nullable: true
                            properties:
                              secretName:
                                description: Name of the Secret.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - secretName
                            type: object
                          insecureSkipVerify:
                            description: Whether to accept any certificate of the server, such as a self-signed one.
                            type: boolean
                          serverName:
                            description: Name that the certificate of the server must have. Defaults to the host of the URL.
                            maxLength: 253
                            minLength: 1
                            nullable: true
                            type: string
                        type: object
                      url:
                        description: URL of the request. It can contain expressions on `object`, such as `http://${object.status.podIP}:2379/health`. The operator sends the request, so the host name of a Service must include its namespace, as in `http://shop.shop.svc`.
                        maxLength: 2048
                        minLength: 1
                        type: string
                    required:
                    - successCondition
                    - url
                    type: object
                  successCondition:
                    description: CEL condition on `object` that is true if the fault has its effect, such as `!ready(object)`. `object` is null if the object doesn't exist. Requires `objectRef`.
                    maxLength: 4096
                    minLength: 1
                    nullable: true
                    type: string
                  timeout:
                    description: Maximum time until the effect of a fault without a duration, such as `podKill`. Defaults to 30s. Other faults must have their effect within their `duration`.
                    maxLength: 32
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                      rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                type: object
                x-kubernetes-validations:
                - message: either probe or both objectRef and successCondition are required
                  rule: has(self.objectRef) == has(self.successCondition) && (has(self.objectRef) || has(self.probe))
              forbiddenTimes:
                description: Times in which the fault must not start. An injection that is due then ends as `Skipped`. A fault that is already active continues.
                items:
                  description: Time of day that repeats each week.
                  properties:
                    days:
                      description: Days on which the time starts, such as `Fri` or `Saturday`. Defaults to all days.
                      items:
                        maxLength: 9
                        type: string
                      maxItems: 7
                      type: array
                    from:
                      description: Start, such as `"09:00"`. Defaults to midnight.
                      maxLength: 5
                      nullable: true
                      type: string
                    timeZone:
                      description: IANA time zone, such as `Europe/Berlin`. Defaults to UTC.
                      maxLength: 64
                      nullable: true
                      type: string
                    until:
                      description: End, which is on the next day unless it is later than `from`. Defaults to midnight.
                      maxLength: 5
                      nullable: true
                      type: string
                  type: object
                maxItems: 16
                type: array
              kubeconfigSecretRef:
                description: Secret with the kubeconfig of the cluster on which the fault is injected. The service account needs permission to read the Secret, and the user of the kubeconfig needs the permissions for the fault. Defaults to the operator's cluster.
                nullable: true
                properties:
                  key:
                    default: kubeconfig
                    description: Key in the data of the Secret. Defaults to `kubeconfig`.
                    maxLength: 253
                    minLength: 1
                    type: string
                  name:
                    description: Name of the Secret.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              network:
                description: Fault that cuts pods off from their peers, breaks their connections, or adds delay, loss or a limit of the bandwidth. The default mode requires a helper pod on the node.
                nullable: true
                properties:
                  addresses:
                    description: IP addresses and CIDR ranges of peers, such as `10.0.0.7` or `10.1.0.0/16`.
                    items:
                      maxLength: 64
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                  allowNoPeers:
                    description: Whether the cycle can succeed although the fault has affected no packet, as for a pod that calls nothing. The verdict then says so.
                    type: boolean
                  bandwidth:
                    description: Highest rate at which packets arrive, in `kbit`, `Mbit` or `Gbit` per second, such as `8Mbit`.
                    maxLength: 16
                    nullable: true
                    type: string
                  connections:
                    description: Effect on the connections with the peers.
                    enum:
                    - Stall
                    - Reset
                    - Dead
                    nullable: true
                    type: string
                  countTraffic:
                    description: Whether to count the traffic with each peer for 2s before the fault starts. Requires `connections`.
                    type: boolean
                  delay:
                    description: Time by which each packet is late, such as `200ms`. A round trip takes longer by this time. At most 1m.
                    maxLength: 32
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                      rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                  except:
                    description: IP addresses and CIDR ranges that the fault doesn't affect, such as the address of the node for probes. Must not be set together with peers other than `outgoing`.
                    items:
                      maxLength: 64
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                  idleFor:
                    description: 'Time without any packet, not even a keep-alive, after which a connection goes silent, as behind a NAT gateway. Requires `connections: Dead`. Without it, all open connections go silent at once.'
                    maxLength: 32
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                      rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                  jitter:
                    description: Largest random change of the delay in both directions. Packets keep their order. At most `delay`.
                    maxLength: 32
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                      rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                  loss:
                    description: Share of the packets that are dropped at random, such as `10%`.
                    maxLength: 12
                    nullable: true
                    type: string
                  means:
                    description: 'Removed: use mode.'
                    type: string
                    x-kubernetes-preserve-unknown-fields: true
                  mode:
                    default: Node
                    description: 'Mechanism that blocks the connections. `Node` (default): a helper pod on the node adds routes, or a packet queue if the fault has `connections`, `delay`, `jitter`, `loss`, `bandwidth`, `outgoing`, `peerService`, `peerHosts` or `ports`. `EphemeralContainer`: a container with only the capability `NET_ADMIN` adds that queue, without a helper on the node. `NetworkPolicy`: a NetworkPolicy, which the network plugin of the cluster must enforce. It can''t isolate one of several pods with the same labels.'
                    enum:
                    - Node
                    - NetworkPolicy
                    - EphemeralContainer
                    type: string
                  outgoing:
                    description: Whether the peers are those of all TCP connections that the pod opens. Excludes loopback, DNS, the Kubernetes API, the pods of the same workload, and the connections that the pod accepts. Must not be set together with other peers.
                    type: boolean
                  peerCount:
                    description: Number of pods that `peerSelector` selects at random, from 1 to 1,000. Defaults to all matching pods. Not for the mode `NetworkPolicy`.
                    maximum: 1000.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  peerHosts:
                    description: Host names of peers, such as `db.example.com`. They are resolved as in the target, when the fault starts.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 16
                    type: array
                  peerSelector:
                    description: Label selector for peers in the target's namespace. It doesn't include the address of their Service, for which `peerService` exists.
                    properties:
                      matchExpressions:
                        description: Requirements that the labels of the objects must meet.
                        items:
                          properties:
                            key:
                              description: Key of the label.
                              maxLength: 1024
                              type: string
                            operator:
                              description: How the label is compared with the values.
                              enum:
                              - In
                              - NotIn
                              - Exists
                              - DoesNotExist
                              type: string
                            values:
                              description: Values for `In` and `NotIn`.
                              items:
                                maxLength: 1024
                                type: string
                              maxItems: 32
                              type: array
                          required:
                          - key
                          - operator
                          type: object
                        maxItems: 32
                        type: array
                      matchLabels:
                        additionalProperties:
                          maxLength: 1024
                          type: string
                        description: Labels that the objects must have.
                        maxProperties: 32
                        type: object
                    type: object
                  peerService:
                    description: Service that is a peer, with the pods behind it on all their ports.
                    nullable: true
                    properties:
                      name:
                        description: Name of the Service.
                        maxLength: 63
                        minLength: 1
                        type: string
                      namespace:
                        description: Namespace of the Service. Defaults to that of the target.
                        maxLength: 63
                        minLength: 1
                        nullable: true
                        type: string
                    required:
                    - name
                    type: object
                  peers:
                    description: 'Removed: use peerSelector.'
                    type: string
                    x-kubernetes-preserve-unknown-fields: true
                  ports:
                    description: TCP and UDP ports of the peers or of the target to which the fault is limited. Defaults to all traffic.
                    items:
                      maximum: 65535.0
                      minimum: 1.0
                      type: integer
                    maxItems: 16
                    type: array
                type: object
              node:
                description: Fault that cordons nodes, and can drain them. Evicted pods are not restored.
                nullable: true
                properties:
                  drain:
                    description: Whether to evict the pods of the nodes, as `kubectl drain` does. Disruption budgets apply. Pods of DaemonSets, static pods, and pods in namespaces that don't allow injections are not evicted.
                    type: boolean
                  podSelector:
                    description: Label selector for the pods to evict. Requires `drain`. Defaults to all pods.
                    properties:
                      matchExpressions:
                        description: Requirements that the labels of the objects must meet.
                        items:
                          properties:
                            key:
                              description: Key of the label.
                              maxLength: 1024
                              type: string
                            operator:
                              description: How the label is compared with the values.
                              enum:
                              - In
                              - NotIn
                              - Exists
                              - DoesNotExist
                              type: string
                            values:
                              description: Values for `In` and `NotIn`.
                              items:
                                maxLength: 1024
                                type: string
                              maxItems: 32
                              type: array
                          required:
                          - key
                          - operator
                          type: object
                        maxItems: 32
                        type: array
                      matchLabels:
                        additionalProperties:
                          maxLength: 1024
                          type: string
                        description: Labels that the objects must have.
                        maxProperties: 32
                        type: object
                    type: object
                  pods:
                    description: 'Removed: use podSelector.'
                    type: string
                    x-kubernetes-preserve-unknown-fields: true
                type: object
              onNoTarget:
                default: Fail
                description: 'Policy if no object matches `target`. `Fail` (default): the injection fails. `Skip`: it ends as `Skipped`. `Wait`: it waits for a matching object until its starting deadline.'
                enum:
                - Fail
                - Skip
                - Wait
                type: string
              oneOf:
                description: 'Removed: use alternatives.'
                items:
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                type: array
                x-kubernetes-preserve-unknown-fields: true
              patch:
                description: Fault that changes fields of an object.
                nullable: true
                properties:
                  patch:
                    description: Patch to apply. For the type `JSON`, this is a list of operations, otherwise an object. To remove a field, use the type `JSON`, because `kubectl apply` drops null values unless you add `--server-side`.
                    x-kubernetes-preserve-unknown-fields: true
                  type:
                    default: Merge
                    description: 'Type of the patch: `Merge` (JSON merge patch, default), `JSON` (JSON patch) or `Strategic` (strategic merge patch, only for built-in kinds).'
                    enum:
                    - Merge
                    - JSON
                    - Strategic
                    - Json
                    type: string
                required:
                - patch
                type: object
              podKill:
                description: Fault that deletes pods. Their controllers create new ones.
                nullable: true
                properties:
                  evict:
                    description: Whether to evict the pods, as `kubectl drain` does. The fault then waits for up to a minute while a `PodDisruptionBudget` blocks it. A deletion ignores the budget.
                    type: boolean
                  force:
                    description: Whether to delete the pods immediately, as `kubectl delete --force` does. Must not be set together with `gracePeriod`.
                    type: boolean
                  gracePeriod:
                    description: Time that the pods have to terminate, in whole seconds. Defaults to their `terminationGracePeriodSeconds`.
                    maxLength: 32
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                      rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                  oneByOne:
                    description: Whether to replace the pods one at a time. Pods that aren't ready are deleted first, lowest ordinal first. Each ready pod is evicted as soon as all others and `recovery.objectRef` are ready, or deleted if the service account can't evict pods.
                    type: boolean
                  withinBudget:
                    description: Whether to affect only as many of the selected pods as their `PodDisruptionBudget` allows at that moment, and at least one. Without a budget, the fault affects one pod.
                    type: boolean
                type: object
              process:
                description: Fault that pauses the processes of a container or sends them a signal. Requires a helper pod on the node.
                nullable: true
                properties:
                  container:
                    description: Name of the container. Defaults to the one that `kubectl exec` uses, but skips the proxy of a service mesh.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    type: string
                  signal:
                    default: SIGSTOP
                    description: Signal to send. `SIGSTOP` (default) pauses the processes until the fault ends. `SIGKILL`, `SIGTERM`, `SIGINT`, `SIGHUP`, `SIGQUIT`, `SIGUSR1` and `SIGUSR2` are sent once.
                    enum:
                    - SIGSTOP
                    - SIGKILL
                    - SIGTERM
                    - SIGINT
                    - SIGHUP
                    - SIGQUIT
                    - SIGUSR1
                    - SIGUSR2
                    - Pause
                    - Kill
                    - Term
                    - Int
                    - Hup
                    - Quit
                    - Usr1
                    - Usr2
                    type: string
                type: object
              recovery:
                description: Criteria for the recovery of the system. `status.timeToRecover` is the time from the start of the fault until the recovery. The time after the fault is the difference between `status.revertedAt` and `status.recoveredAt`. If unset, the injection ends when the fault is reverted.
                nullable: true
                properties:
                  examine:
                    description: Whether the run also examines what the service does while its `connections` have a fault, or after `podKill` has deleted the pods of a dependency. That can give warnings, and an error about the readiness probe. Requires `load` or `monitor`.
                    nullable: true
                    type: boolean
                  load:
                    description: Name of a load of the run that must be as healthy as before the first fault, for 5s, while each target is ready. Only for the template of an `inject` step. Dead connections last until then.
                    maxLength: 128
                    minLength: 1
                    nullable: true
                    type: string
                  minDuration:
                    description: Time after which an examined `Reset` ends, unless the memory of its targets still grows. Defaults to its `duration`.
                    maxLength: 32
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                      rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                  monitor:
                    description: Name of a `podLeaks` monitor whose pods must again have their usual connections and traffic, as a queue worker does. Only for the template of an `inject` step.
                    maxLength: 128
                    minLength: 1
                    nullable: true
                    type: string
                  objectRef:
                    description: Object that shows whether the system is healthy. Requires `successCondition`.
                    nullable: true
                    properties:
                      apiVersion:
                        description: API version of the object, such as `apps/v1`.
                        maxLength: 317
                        minLength: 1
                        type: string
                      kind:
                        description: Kind of the object, such as `StatefulSet`.
                        maxLength: 63
                        minLength: 1
                        type: string
                      name:
                        description: Name of the object.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      namespace:
                        description: Namespace of the object. Defaults to the namespace of the run or injection.
                        maxLength: 1024
                        nullable: true
                        type: string
                    required:
                    - apiVersion
                    - kind
                    - name
                    type: object
                  pause:
                    description: Time for which the loads pause once the fault is active. The time to recover starts after that. Requires `load` and `network.idleFor`.
                    maxLength: 32
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                      rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                  probe:
                    anyOf:
                    - required:
                      - successCondition
                    - required:
                      - expect
                    description: HTTP request that succeeds if the system is healthy. It is repeated every 500ms until it succeeds. If the URL is that of a Service, another replica can respond before the target has recovered.
                    nullable: true
                    properties:
                      auth:
                        description: Credentials from a Secret, which the service account must be able to read.
                        nullable: true
                        properties:
                          basic:
                            description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                            nullable: true
                            properties:
                              secretName:
                                description: Name of the Secret.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - secretName
                            type: object
                          bearerToken:
                            description: Secret with a bearer token.
                            nullable: true
                            properties:
                              configMapKeyRef:
                                description: Key of a ConfigMap.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                              secretKeyRef:
                                description: Key of a Secret.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                            type: object
                        type: object
                      body:
                        description: Body of the request. It can contain expressions on `object`.
                        maxLength: 16384
                        nullable: true
                        type: string
                      expect:
                        description: 'Removed: use successCondition.'
                        type: string
                        x-kubernetes-preserve-unknown-fields: true
                      headers:
                        description: HTTP headers of the request.
                        items:
                          description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                          properties:
                            name:
                              description: Name of the header.
                              maxLength: 256
                              minLength: 1
                              type: string
                            value:
                              description: Value of the header.
                              maxLength: 4096
                              nullable: true
                              type: string
                            valueFrom:
                              description: Secret or ConfigMap with the value of the header.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                          required:
                          - name
                          type: object
                        maxItems: 16
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      method:
                        description: 'HTTP method: `GET` (default), `HEAD`, `POST` or `PUT`.'
                        nullable: true
                        pattern: ^(GET|HEAD|POST|PUT)$
                        type: string
                      successCondition:
                        description: CEL condition on `response` and `object` under which the probe succeeds. `response` has `status`, `headers`, `body` and `json`. `object` is the possible target, or the object in `objectRef`. Without a response within 3s, the probe fails, except in `effect`.
                        maxLength: 4096
                        minLength: 1
                        type: string
                      tls:
                        description: Certificates for a URL with the scheme `https`.
                        nullable: true
                        properties:
                          caBundle:
                            description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                            maxLength: 65536
                            nullable: true
                            type: string
                          caBundleFrom:
                            description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                            nullable: true
                            properties:
                              configMapKeyRef:
                                description: Key of a ConfigMap.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                              secretKeyRef:
                                description: Key of a Secret.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                            type: object
                          clientCertificate:
                            description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                            nullable: true
                            properties:
                              secretName:
                                description: Name of the Secret.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - secretName
                            type: object
                          insecureSkipVerify:
                            description: Whether to accept any certificate of the server, such as a self-signed one.
                            type: boolean
                          serverName:
                            description: Name that the certificate of the server must have. Defaults to the host of the URL.
                            maxLength: 253
                            minLength: 1
                            nullable: true
                            type: string
                        type: object
                      url:
                        description: URL of the request. It can contain expressions on `object`, such as `http://${object.status.podIP}:2379/health`. The operator sends the request, so the host name of a Service must include its namespace, as in `http://shop.shop.svc`.
                        maxLength: 2048
                        minLength: 1
                        type: string
                    required:
                    - url
                    type: object
                  resource:
                    description: 'Removed: use objectRef.'
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  successCondition:
                    description: CEL condition on `object` that is true if the system is healthy, such as `ready(object)`. Requires `objectRef`.
                    maxLength: 4096
                    minLength: 1
                    nullable: true
                    type: string
                  timeout:
                    description: Maximum time between the end of the fault and the recovery. If the recovery takes longer, the injection fails. Defaults to 5m, and to 90s for `load`.
                    maxLength: 32
                    nullable: true
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                      rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
                  until:
                    description: 'Removed: use successCondition.'
                    type: string
                    x-kubernetes-preserve-unknown-fields: true
                type: object
                x-kubernetes-validations:
                - message: either probe or both objectRef and successCondition are required, or load
                  rule: (has(self.objectRef) || has(self.resource)) == (has(self.successCondition) || has(self.until)) && ((has(self.objectRef) || has(self.resource)) || has(self.probe) || has(self.load))
              resource:
                description: Fault that creates an object, such as a Chaos Mesh experiment, and deletes it when the fault ends.
                nullable: true
                properties:
                  failedWhen:
                    description: 'Removed: use failureCondition.'
                    type: string
                    x-kubernetes-preserve-unknown-fields: true
                  failureCondition:
                    description: CEL condition on `object` under which the injection fails. The operator evaluates it until the fault ends. A missing field counts as false. Any other error fails the injection if the fault is active.
                    maxLength: 4096
                    minLength: 1
                    nullable: true
                    type: string
                  injectedWhen:
                    description: 'Removed: use successCondition.'
                    type: string
                    x-kubernetes-preserve-unknown-fields: true
                  manifest:
                    description: Manifest of the object, with `apiVersion` and `kind`. `metadata.name` defaults to a generated name, and `metadata.namespace` to the namespace of the injection.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  successCondition:
                    description: CEL condition on `object` under which the fault is active. By default, the object must exist. A pod must also run, and a Job, Deployment, StatefulSet, ReplicaSet or DaemonSet must have a ready pod.
                    maxLength: 4096
                    minLength: 1
                    nullable: true
                    type: string
                required:
                - manifest
                type: object
              scale:
                description: Fault that changes the number of replicas of an object.
                nullable: true
                properties:
                  replicas:
                    description: Number of replicas during the fault, from 0 to 10,000.
                    maximum: 10000.0
                    minimum: 0.0
                    type: integer
                required:
                - replicas
                type: object
              seed:
                description: Seed for random choices. Injections with the same seed make the same choices. Defaults to a value derived from the injection's UID.
                maxLength: 128
                maximum: 9007199254740991.0
                minimum: 0.0
                nullable: true
                x-kubernetes-int-or-string: true
              serviceAccountName:
                description: Name of the service account whose permissions are used to inject and revert the fault, in the namespace of the injection.
                maxLength: 253
                minLength: 1
                type: string
              startAt:
                description: Time at which the fault is injected. Defaults to the creation of the injection.
                format: date-time
                nullable: true
                type: string
              startingDeadline:
                description: Maximum delay of the start. If the fault can't be injected by then, for example because another injection affects the same target, the injection fails. Defaults to 5m.
                maxLength: 32
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                  rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
              stress:
                description: Fault that uses CPU, memory or disk on the node of a pod, or within the limits of its container.
                nullable: true
                properties:
                  container:
                    description: Name of the container for the scope `Container`. Defaults to the one that `kubectl exec` uses, but skips the proxy of a service mesh.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    type: string
                  cpuWorkers:
                    description: Number of threads that use CPU time, from 1 to 256.
                    maximum: 256.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  diskMegabytes:
                    description: 'Removed: use ephemeralStorage.'
                    type: integer
                    x-kubernetes-preserve-unknown-fields: true
                  ephemeralStorage:
                    description: Amount of the node's ephemeral storage to use, such as `1Gi`.
                    nullable: true
                    pattern: ^[1-9][0-9]{0,5}(k|M|G|Ki|Mi|Gi)$
                    type: string
                  memory:
                    description: Amount of memory to use, such as `256Mi`.
                    nullable: true
                    pattern: ^[1-9][0-9]{0,5}(k|M|G|Ki|Mi|Gi)$
                    type: string
                  memoryMegabytes:
                    description: 'Removed: use memory.'
                    type: integer
                    x-kubernetes-preserve-unknown-fields: true
                  scope:
                    description: Resources that a `stress` fault competes for.
                    enum:
                    - Node
                    - Container
                    nullable: true
                    type: string
                type: object
                x-kubernetes-validations:
                - message: at least one of cpuWorkers, memory and ephemeralStorage is required
                  rule: has(self.cpuWorkers) || (has(self.memory) || has(self.memoryMegabytes)) || (has(self.ephemeralStorage) || has(self.diskMegabytes))
              target:
                description: Objects that the fault affects. At least one of `name`, `selector`, `filter` and `probe` is required. `toxiproxy` and `resource` faults have no target.
                nullable: true
                properties:
                  apiVersion:
                    description: API version of the objects, such as `apps/v1`. Required for `delete`, `scale` and `patch` faults. Other faults affect only pods or nodes.
                    maxLength: 317
                    minLength: 1
                    nullable: true
                    type: string
                  count:
                    description: Number of matching objects to select at random, from 1 to 64. Defaults to 1. If fewer objects match, all of them are selected.
                    maximum: 64.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  filter:
                    description: CEL condition on `object`, such as `object.status.phase == 'Running'`. Only objects for which it is true are selected.
                    maxLength: 4096
                    minLength: 1
                    nullable: true
                    type: string
                  groupBy:
                    description: Place of a pod.
                    enum:
                    - Node
                    - Zone
                    nullable: true
                    type: string
                  kind:
                    description: Kind of the objects, such as `StatefulSet`. Required for `delete`, `scale` and `patch` faults. Other faults affect only pods or nodes.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    type: string
                  labelSelector:
                    description: 'Removed: use selector.'
                    type: string
                    x-kubernetes-preserve-unknown-fields: true
                  name:
                    description: Name of a single object. Must not be set together with `selector`, `count` or `percent`.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  namespace:
                    description: Namespace of the objects. Defaults to the namespace of the injection.
                    maxLength: 253
                    minLength: 1
                    nullable: true
                    type: string
                  order:
                    description: Order in which targets are selected.
                    enum:
                    - Random
                    - Oldest
                    - Newest
                    nullable: true
                    type: string
                  owner:
                    description: Workload that the objects must also belong to, so that the fault doesn't affect other pods with the same labels. Defaults to any.
                    nullable: true
                    properties:
                      kind:
                        description: Kind of the workload, such as `Deployment` or `StatefulSet`.
                        maxLength: 63
                        minLength: 1
                        type: string
                      name:
                        description: Name of the workload.
                        maxLength: 1024
                        minLength: 1
                        type: string
                    required:
                    - kind
                    - name
                    type: object
                  percent:
                    description: Percentage of the matching objects to select at random, from 1 to 100. The number of objects is rounded up.
                    maximum: 100.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  probe:
                    anyOf:
                    - required:
                      - successCondition
                    - required:
                      - expect
                    description: HTTP request that is sent for each object. Only objects whose response meets the condition are selected, for example the leader of a database.
                    nullable: true
                    properties:
                      auth:
                        description: Credentials from a Secret, which the service account must be able to read.
                        nullable: true
                        properties:
                          basic:
                            description: Secret with the keys `username` and `password`, like those of the type `kubernetes.io/basic-auth`.
                            nullable: true
                            properties:
                              secretName:
                                description: Name of the Secret.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - secretName
                            type: object
                          bearerToken:
                            description: Secret with a bearer token.
                            nullable: true
                            properties:
                              configMapKeyRef:
                                description: Key of a ConfigMap.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                              secretKeyRef:
                                description: Key of a Secret.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                            type: object
                        type: object
                      body:
                        description: Body of the request. It can contain expressions on `object`.
                        maxLength: 16384
                        nullable: true
                        type: string
                      expect:
                        description: 'Removed: use successCondition.'
                        type: string
                        x-kubernetes-preserve-unknown-fields: true
                      headers:
                        description: HTTP headers of the request.
                        items:
                          description: HTTP header. Exactly one of `value` and `valueFrom` is set.
                          properties:
                            name:
                              description: Name of the header.
                              maxLength: 256
                              minLength: 1
                              type: string
                            value:
                              description: Value of the header.
                              maxLength: 4096
                              nullable: true
                              type: string
                            valueFrom:
                              description: Secret or ConfigMap with the value of the header.
                              nullable: true
                              properties:
                                configMapKeyRef:
                                  description: Key of a ConfigMap.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                                secretKeyRef:
                                  description: Key of a Secret.
                                  nullable: true
                                  properties:
                                    key:
                                      description: Key of the value.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                    name:
                                      description: Name of the object.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                  required:
                                  - key
                                  - name
                                  type: object
                              type: object
                          required:
                          - name
                          type: object
                        maxItems: 16
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                      method:
                        description: 'HTTP method: `GET` (default), `HEAD`, `POST` or `PUT`.'
                        nullable: true
                        pattern: ^(GET|HEAD|POST|PUT)$
                        type: string
                      successCondition:
                        description: CEL condition on `response` and `object` under which the probe succeeds. `response` has `status`, `headers`, `body` and `json`. `object` is the possible target, or the object in `objectRef`. Without a response within 3s, the probe fails, except in `effect`.
                        maxLength: 4096
                        minLength: 1
                        type: string
                      tls:
                        description: Certificates for a URL with the scheme `https`.
                        nullable: true
                        properties:
                          caBundle:
                            description: PEM certificates of the certificate authorities that are trusted in addition to the public ones.
                            maxLength: 65536
                            nullable: true
                            type: string
                          caBundleFrom:
                            description: Secret or ConfigMap with these certificates, instead of `caBundle`.
                            nullable: true
                            properties:
                              configMapKeyRef:
                                description: Key of a ConfigMap.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                              secretKeyRef:
                                description: Key of a Secret.
                                nullable: true
                                properties:
                                  key:
                                    description: Key of the value.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                  name:
                                    description: Name of the object.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                required:
                                - key
                                - name
                                type: object
                            type: object
                          clientCertificate:
                            description: Secret with the certificate of the client in `tls.crt` and its key in `tls.key`, like those of the type `kubernetes.io/tls`.
                            nullable: true
                            properties:
                              secretName:
                                description: Name of the Secret.
                                maxLength: 253
                                minLength: 1
                                type: string
                            required:
                            - secretName
                            type: object
                          insecureSkipVerify:
                            description: Whether to accept any certificate of the server, such as a self-signed one.
                            type: boolean
                          serverName:
                            description: Name that the certificate of the server must have. Defaults to the host of the URL.
                            maxLength: 253
                            minLength: 1
                            nullable: true
                            type: string
                        type: object
                      url:
                        description: URL of the request. It can contain expressions on `object`, such as `http://${object.status.podIP}:2379/health`. The operator sends the request, so the host name of a Service must include its namespace, as in `http://shop.shop.svc`.
                        maxLength: 2048
                        minLength: 1
                        type: string
                    required:
                    - url
                    type: object
                  selector:
                    description: Label selector for the objects.
                    properties:
                      matchExpressions:
                        description: Requirements that the labels of the objects must meet.
                        items:
                          properties:
                            key:
                              description: Key of the label.
                              maxLength: 1024
                              type: string
                            operator:
                              description: How the label is compared with the values.
                              enum:
                              - In
                              - NotIn
                              - Exists
                              - DoesNotExist
                              type: string
                            values:
                              description: Values for `In` and `NotIn`.
                              items:
                                maxLength: 1024
                                type: string
                              maxItems: 32
                              type: array
                          required:
                          - key
                          - operator
                          type: object
                        maxItems: 32
                        type: array
                      matchLabels:
                        additionalProperties:
                          maxLength: 1024
                          type: string
                        description: Labels that the objects must have.
                        maxProperties: 32
                        type: object
                    type: object
                  skip:
                    description: Number of objects at the start of `order` that aren't selected, unless no other one matches. The recovery of a load also waits for these pods. Requires the order `Oldest`.
                    maximum: 64.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: count and percent must not be set together
                  rule: '!(has(self.count) && has(self.percent))'
                - message: name must not be set together with selector, count or percent
                  rule: '!(has(self.name) && ((has(self.selector) || has(self.labelSelector)) || has(self.count) || has(self.percent)))'
              toxiproxy:
                description: Fault that adds a toxic to proxies of a Toxiproxy server, or disables the proxies.
                nullable: true
                properties:
                  attributes:
                    additionalProperties:
                      format: int64
                      type: integer
                    description: Attributes of the toxic, in the units of Toxiproxy. `latency`, `jitter` and `timeout` are in milliseconds, and `rate` is in KB/s.
                    maxProperties: 8
                    type: object
                  direction:
                    description: 'Removed: use stream.'
                    type: string
                    x-kubernetes-preserve-unknown-fields: true
                  disabled:
                    description: Whether to disable the proxies instead of adding a toxic. This closes their connections and rejects new ones.
                    type: boolean
                  proxies:
                    description: Names of the proxies. A name can end in `*`, which matches any characters. Each name must match a proxy.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 64
                    minItems: 1
                    type: array
                  stream:
                    default: Downstream
                    description: 'Direction of the data that the toxic affects: `Downstream` (default) from the server to the client, or `Upstream` from the client to the server.'
                    enum:
                    - Downstream
                    - Upstream
                    - ToClient
                    - ToServer
                    type: string
                  toxicityPercent:
                    description: Percentage of connections that the toxic affects, from 1 to 100. Defaults to 100.
                    maximum: 100.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  type:
                    description: 'Type of the toxic: `latency`, `bandwidth`, `slow_close`, `timeout`, `reset_peer`, `slicer` or `limit_data`. Required, unless `disabled` is set.'
                    nullable: true
                    pattern: ^(latency|bandwidth|slow_close|timeout|reset_peer|slicer|limit_data)$
                    type: string
                  url:
                    description: URL of the server's API, such as `http://toxiproxy.team-a.svc:8474`. The operator sends the requests, so the host name of a Service must include its namespace.
                    maxLength: 2048
                    minLength: 1
                    pattern: ^https?://
                    type: string
                required:
                - proxies
                - url
                type: object
                x-kubernetes-validations:
                - message: 'either type or disabled: true is required'
                  rule: has(self.type) != (has(self.disabled) && self.disabled)
              ttlAfterFinished:
                description: Time between the end of the injection and its deletion. If unset, or if its fault remains, the injection is kept.
                maxLength: 32
                nullable: true
                type: string
                x-kubernetes-validations:
                - message: must be a duration in days, hours, minutes, seconds and milliseconds, such as 1d12h, 1.5h, 90s or 250ms
                  rule: self.matches('^([0-9]{1,5}(([.][0-9]{1,3})?(d|h|m|s)|ms)){1,5}$')
              volumeFill:
                description: Fault that fills a volume of a pod.
                nullable: true
                properties:
                  container:
                    description: Name of the container that mounts the volume. Defaults to the one that `kubectl exec` uses, but skips the proxy of a service mesh.
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    type: string
                  remaining:
                    description: Space that remains, such as `10Mi`. Must not be set together with `usedPercent`.
                    nullable: true
                    pattern: ^[1-9][0-9]{0,5}(k|M|G|Ki|Mi|Gi)$
                    type: string
                  usedPercent:
                    description: Share of the volume that is in use during the fault, from 1 to 100. Defaults to 100.
                    maximum: 100.0
                    minimum: 1.0
                    nullable: true
                    type: integer
                  volume:
                    description: 'Name of the volume in the pod: a claim, or an `emptyDir` in memory with a `sizeLimit`. Required if the container has several.'
                    maxLength: 63
                    minLength: 1
                    nullable: true
                    type: string
                type: object
            required:
            - serviceAccountName
            type: object
            x-kubernetes-validations:
            - message: an injection must have exactly one of podKill, delete, scale, patch, process, network, clients, dns, toxiproxy, stress, volumeFill, node, resource, alternatives
              rule: '[has(self.podKill), has(self.delete), has(self.scale), has(self.patch), has(self.process), has(self.network), has(self.clients), has(self.dns), has(self.toxiproxy), has(self.stress), has(self.volumeFill), has(self.node), has(self.resource), (has(self.alternatives) || has(self.oneOf))].exists_one(set, set)'
          status:
            description: Status of an injection.
            nullable: true
            properties:
              acceptedAt:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              candidates:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              cluster:
                description: ID of the cluster, which contains the UID of its namespace `kube-system` and a digest of its URL and certificate authority.
                type: string
              conditions:
                default: []
                description: Conditions `Ready`, `Injected` and `Recovered`, and `Stalled` if the fault could not be reverted for some time.
                items:
                  description: Condition of an object, in the format of `metav1.Condition`.
                  properties:
                    lastTransitionTime:
                      description: Time at which `status` last changed.
                      format: date-time
                      type: string
                    message:
                      description: Human-readable description of the cause.
                      maxLength: 4096
                      type: string
                    observedGeneration:
                      default: -1
                      description: Generation of the spec that the condition describes, or -1 if it is unknown.
                      format: int64
                      type: integer
                    reason:
                      description: Machine-readable reason in CamelCase.
                      maxLength: 128
                      type: string
                    status:
                      description: 'Status of the condition: `True`, `False` or `Unknown`.'
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    type:
                      description: Type of the condition, such as `Succeeded`.
                      maxLength: 64
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              deadline:
                description: Time at which the operator starts to revert the fault, unless it ends earlier.
                format: date-time
                nullable: true
                type: string
              effectObservedAt:
                description: Time at which the condition in `spec.effect` was first true.
                format: date-time
                nullable: true
                type: string
              ending:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              failure:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              failureMessage:
                description: Error that caused the injection to fail. If the injection was aborted before it started, the error that blocked its start.
                type: string
              fault:
                default: ''
                description: Kind of the fault, with the name of the selected alternative if there is one, such as `scale (velero-down)`.
                type: string
              finishedAt:
                description: Time at which the injection finished.
                format: date-time
                nullable: true
                type: string
              hadOutage:
                description: Whether downtime or failed requests of the operator make the time to recover unknown.
                type: boolean
              injectedAt:
                description: Time at which the fault was active on all targets.
                format: date-time
                nullable: true
                type: string
              journal:
                description: Affected objects, with the data that is needed to revert the fault. The journal is stored before the fault is injected.
                items:
                  anyOf:
                  - required:
                    - revert
                  - required:
                    - undo
                  description: Target of a fault, with the data that is needed to revert the fault.
                  properties:
                    figures:
                      description: Figures of the helper. Unset if the fault has none, or if its helper was lost.
                      nullable: true
                      properties:
                        clients:
                          description: Number of clients of a `clients` fault whose connection the target has accepted. Without any, the fault had no effect.
                          minimum: 0.0
                          nullable: true
                          type: integer
                        connections:
                          description: Number of open connections that a `network` fault has reset or silenced.
                          minimum: 0.0
                          nullable: true
                          type: integer
                        error:
                          description: Reason why the last of the other clients has not arrived.
                          nullable: true
                          type: string
                        filledBytes:
                          description: Number of bytes that a `volumeFill` fault has used.
                          minimum: 0.0
                          nullable: true
                          type: integer
                        hungConnections:
                          description: Number of dead connections on which the target had waited for more than 65s when the fault ended.
                          minimum: 0.0
                          nullable: true
                          type: integer
                        mixUps:
                          description: Responses of a burst that had the data of another URL.
                          nullable: true
                          properties:
                            at:
                              default: 0
                              description: Time of the response in milliseconds since 1970.
                              format: int64
                              type: integer
                            count:
                              default: 0
                              description: Number of responses.
                              minimum: 0.0
                              type: integer
                            fields:
                              description: Some fields with that data. A body without JSON has none.
                              items:
                                type: string
                              type: array
                            otherUrl:
                              default: ''
                              description: Path and query to which the data belongs.
                              type: string
                            url:
                              default: ''
                              description: Path and query of the request.
                              type: string
                          type: object
                        packets:
                          description: Number of packets that a `network` fault has seen. Without any, the fault had no effect.
                          minimum: 0.0
                          nullable: true
                          type: integer
                        packetsDelayed:
                          description: Number of these packets that were delayed.
                          minimum: 0.0
                          nullable: true
                          type: integer
                        packetsDropped:
                          description: Number of these packets that were dropped.
                          minimum: 0.0
                          nullable: true
                          type: integer
                        peers:
                          description: Peers whose packets a `network` fault has affected, such as `db:5432`. At most 16.
                          items:
                            type: string
                          type: array
                        proxy:
                          description: Name of the container of a service mesh that has opened the connections to these peers, or has accepted the clients.
                          nullable: true
                          type: string
                        replacedPeer:
                          description: Peer whose pod was replaced by one with another address, to which the fault didn't apply.
                          nullable: true
                          type: string
                        responses:
                          description: Number of these clients that got a response which a proxy doesn't give by itself.
                          minimum: 0.0
                          nullable: true
                          type: integer
                        stressorKills:
                          description: Number of times that the kernel has killed the process of the fault instead.
                          minimum: 0.0
                          nullable: true
                          type: integer
                        targetKills:
                          description: Number of processes of the target that the kernel has killed for lack of memory during a `stress` fault.
                          minimum: 0.0
                          nullable: true
                          type: integer
                        traffic:
                          description: Traffic with the busiest peers before a fault with `countTraffic`. At most 12.
                          items:
                            description: Traffic of a pod with one address.
                            properties:
                              busyPercent:
                                default: 0
                                description: Percentage of the tenths of a second that had a packet.
                                minimum: 0.0
                                type: integer
                              connections:
                                default: 0
                                description: Number of open connections.
                                minimum: 0.0
                                type: integer
                              isPod:
                                description: Whether the address is that of a pod.
                                type: boolean
                              name:
                                description: Name of its Service or pod with the port, if that is in the namespace of the target.
                                nullable: true
                                type: string
                              peer:
                                default: ''
                                description: IP address and port of the peer.
                                type: string
                            type: object
                          type: array
                      type: object
                    injectedAt:
                      description: Time at which the fault was first observed.
                      format: date-time
                      nullable: true
                      type: string
                    isCanary:
                      description: Whether the entry is no part of the fault, but tests before the fault that the cluster enforces NetworkPolicies.
                      type: boolean
                    message:
                      description: Latest observation of the target.
                      type: string
                    needsCheck:
                      description: Whether the operator must check that the fault still exists before it reverts the fault.
                      type: boolean
                    revert:
                      description: Action that reverts the fault.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    revertedAt:
                      description: Time at which the operator has verified that the fault no longer exists. For a helper on a node, time at which the helper exited.
                      format: date-time
                      nullable: true
                      type: string
                    revision:
                      description: Revision of a Deployment before the fault changed its pod template.
                      minimum: 0.0
                      nullable: true
                      type: integer
                    state:
                      default: Planned
                      description: State of the fault on the target. In the states `Planned`, `Injected` and `LeftBehind`, the fault may exist.
                      enum:
                      - Planned
                      - Injected
                      - Reverted
                      - Superseded
                      - TargetDeleted
                      - NotInjected
                      - LeftBehind
                      - Gone
                      - NeverBegan
                      type: string
                    target:
                      description: Object that the fault affects.
                      properties:
                        apiVersion:
                          default: ''
                          description: API version of the object.
                          type: string
                        kind:
                          default: ''
                          description: Kind of the object.
                          type: string
                        name:
                          default: ''
                          description: Name of the object.
                          type: string
                        namespace:
                          description: Namespace of the object. Empty for cluster-scoped objects.
                          type: string
                        uid:
                          description: UID of the object. Empty if the object has no UID or doesn't exist yet.
                          type: string
                      type: object
                    undo:
                      description: Removed.
                      x-kubernetes-preserve-unknown-fields: true
                    warning:
                      description: Safeguard that is missing because the injection lacks a permission.
                      type: string
                  required:
                  - target
                  type: object
                type: array
              journaledAt:
                description: Time at which the journal was stored.
                format: date-time
                nullable: true
                type: string
              matchedTargets:
                description: Number of objects that match `spec.target`, of which `count` or `percent` selects some.
                minimum: 0.0
                nullable: true
                type: integer
              message:
                default: ''
                description: Current activity, or why the injection has ended.
                type: string
              observedGeneration:
                default: -1
                description: Generation of the spec that the status describes, or -1 if the injection was not reconciled yet.
                format: int64
                type: integer
              phase:
                default: Pending
                description: Phase of the injection. `Recovered`, `Failed` and `Skipped` are final.
                enum:
                - Pending
                - Injecting
                - Injected
                - Reverting
                - Recovering
                - Recovered
                - Failed
                - Skipped
                type: string
              preview:
                description: Objects that the fault affects. They are listed before anything is changed, also in a dry run.
                items:
                  description: Reference to an object with a certain UID.
                  properties:
                    apiVersion:
                      default: ''
                      description: API version of the object.
                      type: string
                    kind:
                      default: ''
                      description: Kind of the object.
                      type: string
                    name:
                      default: ''
                      description: Name of the object.
                      type: string
                    namespace:
                      description: Namespace of the object. Empty for cluster-scoped objects.
                      type: string
                    uid:
                      description: UID of the object. Empty if the object has no UID or doesn't exist yet.
                      type: string
                  type: object
                type: array
              queuedAt:
                description: Time at which the operator first reconciled the injection.
                format: date-time
                nullable: true
                type: string
              reason:
                default: ''
                description: Machine-readable reason for the phase, in CamelCase.
                type: string
              recoveredAt:
                description: Time at which the system had recovered.
                format: date-time
                nullable: true
                type: string
              revertStartedAt:
                description: Time at which the operator started to revert the fault.
                format: date-time
                nullable: true
                type: string
              revertedAt:
                description: Time at which the fault was reverted on all targets.
                format: date-time
                nullable: true
                type: string
              revertingAt:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              shortfall:
                description: Way in which a fault has done less than its spec says.
                enum:
                - NoPacket
                - NoClient
                - NoPeer
                - PeerReplaced
                - TargetLost
                - Proxied
                nullable: true
                type: string
              target:
                description: Removed.
                x-kubernetes-preserve-unknown-fields: true
              targetSummary:
                default: ''
                description: Summary of the affected objects, such as `Pod db/etcd-0 and 2 more`.
                type: string
              terminationReason:
                description: Machine-readable reason why the fault was reverted before the end of its duration, such as `Aborted`.
                type: string
              timeToRecover:
                description: Time between the start of the fault and the recovery, such as `3.2s`.
                type: string
              timeToRecoverSeconds:
                description: Time between the start of the fault and the recovery, in seconds. Unset if the injection ended early.
                format: double
                nullable: true
                type: number
            type: object
            x-kubernetes-map-type: atomic
        required:
        - spec
        title: FailureInjection
        type: object
    served: true
    storage: true
    subresources:
      status: {}
