apiVersion: soak.dev/v1alpha1
kind: FailureInjection
metadata: {name: injected, generation: 1}
spec: {serviceAccountName: soak}
