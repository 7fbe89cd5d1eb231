# Deploys a version of the shop and places six orders. The history limits have their defaults.
apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: nightly, namespace: nights}
spec:
  schedule: "0 22 * * *"
  suspend: true                     # the example triggers its nights
  serviceAccountName: soak-scheduler
  concurrencyPolicy: Replace        # so that `rbac` grants `patch`, which the search needs
  runTemplate:
    spec:
      serviceAccountName: soak
      parameters: [{name: version, value: "1.7"}]
      cycles: 6
      evidence: {pods: [{selector: {matchLabels: {app: shop}}}]}
      results:
        objectStore: {url: "s3://soak/results", endpoint: "http://127.0.0.1:7070", secretName: bucket}
      criteria:
        baseline: {lastRuns: 7, ignore: [Parameters]}
        checks:
          - {name: latency, metric: steps.order.outputs.milliseconds, statistic: Mean, max: 250ms}
          - {name: slower, metric: steps.order.outputs.milliseconds, statistic: Change, max: 100%}
      setup:
        - name: deploy
          patch:
            objectRef: {apiVersion: apps/v1, kind: Deployment, name: shop}
            type: Strategic
            patch: {spec: {template: {spec: {containers: [{name: shop, image: "localhost/shop:${params.version}"}]}}}}
        - name: deployed
          wait:
            objectRef: {apiVersion: apps/v1, kind: Deployment, name: shop}
            successCondition: ready(object)
      phases:
        - name: checkout
          steps:
            - name: find
              list: {apiVersion: v1, kind: Pod, selector: {matchLabels: {app: shop}}}
            # The operator of the example runs outside of the cluster, and can't resolve the name of a Service.
            - name: pod
              wait:
                objectRef: {apiVersion: v1, kind: Pod, name: "${steps.find.outputs.names}"}
                successCondition: ready(object)
              outputs: [{name: address, value: object.status.podIP}]
            - name: order
              http: {url: "http://${steps.pod.outputs.address}:8080/cgi-bin/order"}
              outputs: [{name: milliseconds, value: response.durationMilliseconds}]
