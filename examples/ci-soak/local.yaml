# Volume, token and chat for the local cluster, which has one node and no storage provisioner.
apiVersion: v1
kind: PersistentVolume
metadata: {name: ci-soak-workspace}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteMany]
  storageClassName: ""
  claimRef: {namespace: ci-soak, name: workspace}
  hostPath: {path: /var/lib/soak-examples/workspace, type: DirectoryOrCreate}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: workspace, namespace: ci-soak}
spec:
  accessModes: [ReadWriteMany]
  storageClassName: ""
  volumeName: ci-soak-workspace
  resources: {requests: {storage: 1Gi}}
---
# The token grants nothing. It shows that snapshots of the environment mask secrets.
apiVersion: v1
kind: Secret
metadata: {name: ci, namespace: ci-soak}
stringData: {token: example-token}
---
apiVersion: v1
kind: Pod
metadata: {name: chat, namespace: ci-soak}
spec:
  serviceAccountName: soak
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  containers:
    - name: chat
      image: localhost/ci-soak:1
      command: [python3, /ci-soak/chat.py]
      startupProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, failureThreshold: 120}
