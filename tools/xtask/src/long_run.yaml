apiVersion: v1
kind: Namespace
metadata: {name: long-run}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: soak, namespace: long-run}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: soak, namespace: long-run}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: soak, namespace: long-run}]
---
apiVersion: v1
kind: Secret
metadata: {name: bucket, namespace: long-run}
stringData: {AWS_ACCESS_KEY_ID: bench-user, AWS_SECRET_ACCESS_KEY: bench-password}
---
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: long-run, namespace: long-run}
spec:
  serviceAccountName: soak
  cycles: CYCLES
  results:
    objectStore: {url: "s3://soak/results", endpoint: "http://ADDRESS", secretName: bucket}
  phases:
    - name: work
      steps: [{name: nothing, sleep: {duration: 0s}}]
  # Delays the summary until the benchmark has added the files.
  cleanup:
    - name: files-exist
      wait:
        objectRef: {apiVersion: v1, kind: ConfigMap, name: files-exist}
        successCondition: object != null
