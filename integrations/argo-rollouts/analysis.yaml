# Analysis for Argo Rollouts that starts a run of a SoakTemplate. It succeeds only if the run succeeds.
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: soak}
spec:
  args:
    - {name: template}                   # name of the SoakTemplate
    - {name: version}                    # hash of the pod template of the canary
    - {name: service-account, value: soak}
  metrics:
    - name: soak
      provider:
        job:
          spec:
            backoffLimit: 0
            template:
              metadata:
                annotations:
                  soak.dev/manifest: |
                    apiVersion: soak.dev/v1alpha1
                    kind: SoakRun
                    metadata: {name: "{{args.template}}-{{args.version}}"}
                    spec:
                      serviceAccountName: "{{args.service-account}}"
                      templateRef: {name: "{{args.template}}"}
                      ttlAfterFinished: 7d
              spec:
                serviceAccountName: soak-gate
                restartPolicy: Never
                securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
                volumes:
                  - name: run
                    downwardAPI:
                      items: [{path: run.yaml, fieldRef: {fieldPath: "metadata.annotations['soak.dev/manifest']"}}]
                initContainers:
                  - &kubectl
                    name: start          # replaces the run of an earlier try with the same version
                    image: registry.k8s.io/kubectl:v1.34.3
                    command: [kubectl, replace, --force, --filename=/soak/run.yaml]
                    volumeMounts: [{name: run, mountPath: /soak}]
                    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
                  - <<: *kubectl
                    name: wait
                    command: [kubectl, wait, --filename=/soak/run.yaml, --for=condition=Completed, --timeout=24h]
                containers:
                  - <<: *kubectl
                    name: verdict
                    command: [kubectl, wait, --filename=/soak/run.yaml, --for=condition=Succeeded, --timeout=0]
---
# Its runs can use the permissions of all service accounts in the namespace.
apiVersion: v1
kind: ServiceAccount
metadata: {name: soak-gate}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: soak-gate}
rules:
  - {apiGroups: [soak.dev], resources: [soakruns], verbs: [create, get, list, watch, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: soak-gate}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: soak-gate}
subjects: [{kind: ServiceAccount, name: soak-gate}]
