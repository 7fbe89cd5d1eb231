apiVersion: v2
name: soak-operator
description: Runs soak tests that are declared as custom resources
type: application
version: 0.1.0
appVersion: 0.1.0
# The CRDs use CEL rules, and the operator uses the API events.k8s.io/v1.
kubeVersion: ">=1.34.0-0"
keywords: [soak, resilience, testing, chaos]
