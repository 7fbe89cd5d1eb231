# Namespace and permissions for the node helpers, which pause processes and block traffic. The helpers are privileged pods, so only
# administrators should have access to this namespace.
apiVersion: v1
kind: Namespace
metadata:
  name: web-service-helpers
  labels:
    pod-security.kubernetes.io/enforce: privileged
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: web-service-helpers
  namespace: web-service-helpers
# The operator impersonates the account, so no pod needs its token.
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: web-service-helpers
  namespace: web-service-helpers
rules:
  # The operator patches the deadline of a pod to stop a helper.
  - apiGroups: [""]
    resources: [pods]
    verbs: [create, get, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: web-service-helpers
  namespace: web-service-helpers
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: web-service-helpers}
subjects:
  - {kind: ServiceAccount, name: web-service-helpers, namespace: web-service-helpers}
