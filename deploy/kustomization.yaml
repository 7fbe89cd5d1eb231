apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# generate.sh renders all files except the namespace from the chart. The CRDs are in crds/, so that `kubectl delete -k deploy` does not
# delete them together with all runs and records.
resources:
  - namespace.yaml
  - serviceaccount.yaml
  - rbac.yaml
  - deployment.yaml
  - service.yaml
  - networkpolicy-ingress.yaml
  - gitops.yaml
