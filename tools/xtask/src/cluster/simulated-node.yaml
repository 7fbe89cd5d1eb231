apiVersion: v1
kind: Node
metadata:
  name: simulated
  annotations: {kwok.x-k8s.io/node: fake}
  labels: {kubernetes.io/hostname: simulated, kubernetes.io/os: linux, kubernetes.io/arch: amd64}
status:
  capacity: {cpu: "1000", memory: 4Ti, pods: "20000"}
  allocatable: {cpu: "1000", memory: 4Ti, pods: "20000"}
