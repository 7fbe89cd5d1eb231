#!/bin/sh
# Generates the manifests in this directory from the chart. With --check, fails if they are not up to date.
# HELM is the path of the helm binary.
set -eu
cd "$(dirname "$0")"
helm=${HELM:-helm}
command -v "$helm" >/dev/null || { echo "generate.sh: $helm is not installed; set HELM" >&2; exit 2; }
directory=.
if [ "${1:-}" = --check ]; then
  directory=$(mktemp -d)
  trap 'rm -r "$directory"' EXIT
fi
status=0
for part in serviceaccount rbac deployment service networkpolicy-ingress gitops; do
  {
    echo "# Generated from charts/soak-operator/templates/$part.yaml by deploy/generate.sh. Do not edit."
    "$helm" template soak-operator ../charts/soak-operator --namespace soak-system --set crds.install=false \
      --show-only "templates/$part.yaml"
  } >"$directory/$part.yaml"
  # Versions of Helm differ in their blank lines.
  [ "$directory" = . ] || diff -u -B "$part.yaml" "$directory/$part.yaml" || status=1
done
[ $status = 0 ] || echo "generate.sh: the manifests in deploy/ are outdated; run deploy/generate.sh" >&2
exit $status
