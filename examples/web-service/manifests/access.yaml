# Namespace, credentials, and the service accounts of runs and schedules.
apiVersion: v1
kind: Namespace
metadata:
  name: web-service
  labels: {pod-security.kubernetes.io/enforce: baseline, soak.dev/injection: allowed}
---
# These values are public, so use them only on a test cluster.
apiVersion: v1
kind: Secret
metadata: {name: chunker}
stringData:
  PASSWORD: example-login
  TOKEN: example-token
  DATABASE_PASSWORD: example-database
  DATABASE_URL: postgresql://chunker:example-database@database:5432/postgres
  STORE_ADDRESS: object-store:7070
  STORE_ACCESS_KEY: example-access-key
  STORE_SECRET_KEY: example-secret-key
---
apiVersion: v1
kind: Secret
metadata: {name: alertmanager}
stringData: {url: "http://alertmanager.web-service.svc:9093"}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: soak}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: soak}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [create, get, list, watch, patch, delete]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  - {apiGroups: [""], resources: [pods/exec], verbs: [create]}
  - {apiGroups: [""], resources: [pods/ephemeralcontainers], verbs: [patch]}
  - {apiGroups: [""], resources: [services], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [services/proxy], verbs: [get, update]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [chunker, alertmanager], verbs: [get]}
  - {apiGroups: [apps], resources: [deployments, deployments/scale], verbs: [get, list, watch, patch]}
  - {apiGroups: [soak.dev], resources: [failureinjections], verbs: [create, get, list, watch, patch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: soak}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: soak}
subjects: [{kind: ServiceAccount, name: soak}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: scheduler}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: scheduler}
rules:
  - {apiGroups: [soak.dev], resources: [soakruns], verbs: [create, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: scheduler}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: scheduler}
subjects: [{kind: ServiceAccount, name: scheduler}]
