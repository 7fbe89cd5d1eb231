apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# `cargo xtask generate` copies these files. Deleting the CRDs deletes all runs, injections and records.
resources:
  - failureinjections.soak.dev.yaml
  - soakruns.soak.dev.yaml
  - soakruns.soak.dev-policy.yaml
  - soakruns.soak.dev-policybinding.yaml
  - soakschedules.soak.dev.yaml
  - soaksearches.soak.dev.yaml
  - soaktemplates.soak.dev.yaml
