# etcd cluster with three members. Each pod has a Toxiproxy, which all connections with other members and clients pass through:
#
# - `to-etcd3-I` for connections from this member to member I. Its address is 127.0.0.1:240I in all pods
# - `from-others` for connections from the other members to this one
# - `client` for connections from clients
#
# A fault in all proxies except `client` isolates the member from the others.
apiVersion: v1
kind: ConfigMap
metadata:
  name: etcd3-toxiproxy
  namespace: raft-soak
data:
  proxies.json: |
      [{"name": "client", "listen": "0.0.0.0:2379", "upstream": "127.0.0.1:12379", "enabled": true},
       {"name": "from-others", "listen": "0.0.0.0:2380", "upstream": "127.0.0.1:12380", "enabled": true},
       {"name": "to-etcd3-0", "listen": "127.0.0.1:2400", "upstream": "etcd3-0:2380", "enabled": true},
       {"name": "to-etcd3-1", "listen": "127.0.0.1:2401", "upstream": "etcd3-1:2380", "enabled": true},
       {"name": "to-etcd3-2", "listen": "127.0.0.1:2402", "upstream": "etcd3-2:2380", "enabled": true}]
---
apiVersion: v1
kind: Service
metadata:
  name: etcd3
  namespace: raft-soak
  labels: {app.kubernetes.io/name: etcd3}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: etcd3}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
---
# The address of each member stays the same when its pod is replaced. So no connection waits for a deleted pod, and the operator can always
# revert a fault.
apiVersion: v1
kind: Service
metadata: {name: etcd3-0, namespace: raft-soak}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: etcd3-0}
  ports: [{name: client, port: 2379}, {name: peer, port: 2380}, {name: health, port: 2381}, {name: toxiproxy, port: 8474}]
---
apiVersion: v1
kind: Service
metadata: {name: etcd3-1, namespace: raft-soak}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: etcd3-1}
  ports: [{name: client, port: 2379}, {name: peer, port: 2380}, {name: health, port: 2381}, {name: toxiproxy, port: 8474}]
---
apiVersion: v1
kind: Service
metadata: {name: etcd3-2, namespace: raft-soak}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: etcd3-2}
  ports: [{name: client, port: 2379}, {name: peer, port: 2380}, {name: health, port: 2381}, {name: toxiproxy, port: 8474}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd3
  namespace: raft-soak
  labels: {app.kubernetes.io/name: etcd3}
spec:
  replicas: 3
  serviceName: etcd3
  # Starts all members at once. An update still restarts them one after the other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: etcd3}
  template:
    metadata:
      labels: {app.kubernetes.io/name: etcd3}
    spec:
      automountServiceAccountToken: false
      # etcd would read the variables for Services as its options.
      enableServiceLinks: false
      # Gives etcd time to transfer its leadership.
      terminationGracePeriodSeconds: 10
      initContainers:
        - name: toxiproxy
          # Sidecar container, which starts before etcd and stops after it.
          restartPolicy: Always
          image: localhost/toxiproxy:1
          imagePullPolicy: Never
          args: [-host=0.0.0.0, -config=/etc/toxiproxy/proxies.json]
          ports:
            - {name: api, containerPort: 8474}
          resources:
            requests: {cpu: 50m, memory: 16Mi}
            limits: {memory: 128Mi}
          securityContext: &unprivileged
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: proxies, mountPath: /etc/toxiproxy}
      containers:
        - name: etcd
          image: localhost/etcd:1
          imagePullPolicy: Never
          command:
            - /bin/etcd
            - --name=$(POD_NAME)
            - --data-dir=/data/etcd
            - --listen-client-urls=http://127.0.0.1:12379
            - --advertise-client-urls=http://$(POD_NAME).raft-soak.svc:2379
            - --listen-peer-urls=http://127.0.0.1:12380
            - --initial-advertise-peer-urls=http://127.0.0.1:240$(POD_INDEX)
            - --initial-cluster=etcd3-0=http://127.0.0.1:2400,etcd3-1=http://127.0.0.1:2401,etcd3-2=http://127.0.0.1:2402
            - --initial-cluster-token=etcd3
            # Used only at the first start. After a restart, etcd reads the members from its data directory.
            - --initial-cluster-state=new
            # The kubelet bypasses the proxies, so that it does not restart a member because of a network fault.
            - --listen-metrics-urls=http://0.0.0.0:2381
            # With a short log, a member that missed many entries needs a snapshot.
            - --snapshot-count=250
            - --snapshot-catchup-entries=100
            # Limits the size of the history during long runs.
            - --auto-compaction-mode=periodic
            - --auto-compaction-retention=5m
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: health, containerPort: 2381}
          readinessProbe:
            # Fails while the member knows no leader. A rolling update waits before it restarts the next member.
            httpGet: {path: /health, port: health}
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            # A lack of CPU time delays heartbeats and causes additional elections.
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 512Mi}
          # Runs as root without capabilities, because the kubelet creates the directory on the host for root.
          securityContext: *unprivileged
          volumeMounts:
            - {name: data, mountPath: /data, subPathExpr: $(POD_NAME)}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data}
        - name: proxies
          configMap: {name: etcd3-toxiproxy}
