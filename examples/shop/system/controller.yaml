# Controller that copies a version from the ConfigMap `desired` to the ConfigMap `applied`.
apiVersion: apps/v1
kind: Deployment
metadata: {name: controller}
spec:
  selector: {matchLabels: {app: controller}}
  template:
    metadata: {labels: {app: controller}}
    spec:
      serviceAccountName: controller
      terminationGracePeriodSeconds: 1
      containers:
        - name: controller
          image: localhost/shop-controller:1
          command: [sh, -c]
          args:
            - |
              kubectl get configmap desired --watch -o 'jsonpath={.data.version}{"\n"}' | while read version; do
                kubectl patch configmap applied -p "data: {version: '$version'}"
              done
---
apiVersion: v1
kind: ConfigMap
metadata: {name: desired}
data: {version: initial}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: applied}
data: {version: initial}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: controller}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: controller}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [desired, applied], verbs: [get, list, watch, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: controller}
subjects: [{kind: ServiceAccount, name: controller}]
