apiVersion: v2
name: soak-operator
description: Runs soak tests that are declared as custom resources
type: application
version: 0.6.0
appVersion: 0.6.0
# The rules for specs are in a ValidatingAdmissionPolicy.
kubeVersion: ">=1.30.0-0"
keywords: [soak, resilience, testing, chaos]
