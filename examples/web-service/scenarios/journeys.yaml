# Users in a browser, and the tests of the service.
apiVersion: soak.dev/v1alpha1
kind: SoakRun
metadata: {name: journeys, namespace: web-service}
spec:
  serviceAccountName: soak
  templateRef: {name: journeys}
