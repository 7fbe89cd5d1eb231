apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: first, namespace: shop}
spec:
  serviceAccountName: soak
  cycles: 2
  setup:
    - name: install
      apply:
        manifest:
          apiVersion: apps/v1
          kind: Deployment
          metadata: {name: shop}
          spec:
            selector: {matchLabels: {app: shop}}
            template:
              metadata: {labels: {app: shop}}
              spec:
                terminationGracePeriodSeconds: 1
                containers: [{name: app, image: "localhost/busybox:1", command: [sleep, "3600"]}]
    - name: ready
      wait:
        objectRef: {apiVersion: apps/v1, kind: Deployment, name: shop}
        successCondition: ready(object)
  phases:
    - name: work
      steps:
        - name: kill
          inject:
            template:
              target: {selector: {matchLabels: {app: shop}}}
              podKill: {}
              recovery:
                objectRef: {apiVersion: apps/v1, kind: Deployment, name: shop}
                successCondition: ready(object)
        - name: verify
          pod: {image: "localhost/busybox:1", command: [echo, verified]}
