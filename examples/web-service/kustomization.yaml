# The service, its database and its monitoring. Apply the directory templates/ separately. See README.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: web-service
resources:
  - manifests/access.yaml
  - manifests/storage.yaml
  - manifests/service.yaml
  - manifests/monitoring.yaml
configMapGenerator:
  - name: monitoring
    files: [monitoring/prometheus.yml, monitoring/rules.yml, monitoring/alertmanager.yml]
  # Templates refer to these two by name.
  - name: locustfile
    files: [locustfile.py]
    options: {disableNameSuffixHash: true}
  - name: journeys
    files: [journeys/chunker_page.py, journeys/conftest.py, journeys/hold_socket.py, journeys/test_journeys.py]
    options: {disableNameSuffixHash: true}
