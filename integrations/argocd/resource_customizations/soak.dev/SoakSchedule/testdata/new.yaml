apiVersion: soak.dev/v1alpha1
kind: SoakSchedule
metadata: {name: ready, generation: 1}
spec: {serviceAccountName: soak, suspend: false}
