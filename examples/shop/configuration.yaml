# Changes the configuration while its controller restarts. The change must not be lost.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: configuration}
spec:
  serviceAccountName: soak
  cycles: 3
  phases:
    - name: change
      steps:
        - name: restart-controller
          background: true              # the controller starts again at the end of the phase
          inject:
            template:
              target: {apiVersion: apps/v1, kind: Deployment, name: controller}
              scale: {replicas: 0}
              duration: 10m
        - name: stopped
          wait:
            objectRef: {apiVersion: apps/v1, kind: Deployment, name: controller}
            successCondition: object.status.?replicas.orValue(0) + object.status.terminatingReplicas == 0
        - name: change
          patch:
            objectRef: {apiVersion: v1, kind: ConfigMap, name: desired}
            patch: {data: {version: "${run.uid}-${run.attempt}-${cycle.number}"}}
          outputs:
            - {name: version, value: object.data.version}
    - name: converge
      steps:
        - name: applied
          timeout: 50s
          continueOnFailure: true       # a lost change exceeds the limit of the check
          wait:
            objectRef: {apiVersion: v1, kind: ConfigMap, name: applied}
            successCondition: object.data.version == steps.change.outputs.version
  criteria:
    earlyStop: WhenSettled
    checks:
      - {name: change-applied, metric: phases.converge, statistic: Max, max: 45s}
