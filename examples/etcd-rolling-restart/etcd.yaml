# etcd cluster with three members, and the storage and permissions for the run in soakrun.yaml.
#
# All members use subdirectories of one PersistentVolume on the node's disk, because the test cluster has no storage provisioner. So
# all members must run on the same node. On a cluster with several nodes, use volumeClaimTemplates and a storage class instead.
apiVersion: v1
kind: Namespace
metadata:
  name: etcd-soak
  labels:
    pod-security.kubernetes.io/enforce: baseline
    soak.dev/injection: allowed
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: etcd-soak-data
spec:
  capacity: {storage: 2Gi}
  accessModes: [ReadWriteOnce]
  # An empty class prevents that a default storage class provisions another volume.
  storageClassName: ""
  persistentVolumeReclaimPolicy: Retain
  claimRef: {namespace: etcd-soak, name: data}
  hostPath: {path: /var/lib/soak-examples/etcd/data, type: DirectoryOrCreate}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
  namespace: etcd-soak
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: ""
  volumeName: etcd-soak-data
  resources: {requests: {storage: 2Gi}}
---
# Separate volume for the ledger, because several steps use it.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: etcd-soak-ledger
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: ""
  persistentVolumeReclaimPolicy: Retain
  claimRef: {namespace: etcd-soak, name: ledger}
  hostPath: {path: /var/lib/soak-examples/etcd/ledger, type: DirectoryOrCreate}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: ledger
  namespace: etcd-soak
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: ""
  volumeName: etcd-soak-ledger
  resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: Service
metadata:
  name: etcd
  namespace: etcd-soak
  labels: {app.kubernetes.io/name: etcd}
spec:
  clusterIP: None
  # A member needs the DNS names of the others before it is ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: etcd}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
---
# Clients reach only the members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: etcd-client
  namespace: etcd-soak
spec:
  selector: {app.kubernetes.io/name: etcd}
  ports: [{name: client, port: 2379}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd
  namespace: etcd-soak
  labels: {app.kubernetes.io/name: etcd}
spec:
  replicas: 3
  serviceName: etcd
  # The first start needs at least two members at once. An update still restarts them one after the other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: etcd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: etcd}
    spec:
      automountServiceAccountToken: false
      # Gives etcd time to transfer its leadership.
      terminationGracePeriodSeconds: 10
      containers:
        - name: etcd
          image: localhost/etcd:1
          imagePullPolicy: Never
          command:
            - /bin/etcd
            - --name=$(POD_NAME)
            - --data-dir=/data/etcd
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(POD_NAME).etcd.etcd-soak.svc:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(POD_NAME).etcd.etcd-soak.svc:2380
            - --initial-cluster=etcd-0=http://etcd-0.etcd.etcd-soak.svc:2380,etcd-1=http://etcd-1.etcd.etcd-soak.svc:2380,etcd-2=http://etcd-2.etcd.etcd-soak.svc:2380
            - --initial-cluster-token=etcd-soak
            # Used only at the first start. After a restart, etcd reads the members from its data directory.
            - --initial-cluster-state=new
            # Limits the size of the history during long runs.
            - --auto-compaction-mode=periodic
            - --auto-compaction-retention=5m
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
          readinessProbe:
            # Fails while the member knows no leader. A rolling update waits before it restarts the next member.
            httpGet: {path: /health, port: client}
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 2
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            # Runs as root without capabilities, because the kubelet creates the directory on the host for root.
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: data, mountPath: /data, subPathExpr: $(POD_NAME)}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: etcd
  namespace: etcd-soak
spec:
  # etcd needs two of three members.
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: etcd}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcd-soak
  namespace: etcd-soak
# The operator impersonates the account, so no pod needs its token.
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: etcd-soak
  namespace: etcd-soak
rules:
  # Pods of the steps and of the load, and the members that the fault kills.
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, get, list, delete, patch]
  - apiGroups: [soak.dev]
    resources: [failureinjections]
    verbs: [create, get, list, watch, patch, delete]
  # Results of the load, and log excerpts of failed steps.
  - apiGroups: [""]
    resources: [pods/log]
    verbs: [get]
  # The restart patches the pod template.
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [etcd]
    verbs: [get, patch]
  # Steps that wait for a rollout. RBAC can't restrict list and watch requests to names in general.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: etcd-soak
  namespace: etcd-soak
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: etcd-soak}
subjects:
  - {kind: ServiceAccount, name: etcd-soak, namespace: etcd-soak}
