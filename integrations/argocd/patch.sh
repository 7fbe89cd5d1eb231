#!/bin/sh
# Prints a patch for the ConfigMap argocd-cm with all health checks and actions.
set -eu
cd "$(dirname "$0")/resource_customizations/soak.dev"
printf 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: argocd-cm}\ndata:\n'
for kind in *; do
  echo "  resource.customizations.health.soak.dev_$kind: |"
  sed 's/^./    &/' "$kind/health.lua"
  [ -d "$kind/actions" ] || continue
  echo "  resource.customizations.actions.soak.dev_$kind: |"
  echo "    discovery.lua: |"
  sed 's/^./      &/' "$kind/actions/discovery.lua"
  echo "    definitions:"
  for action in "$kind"/actions/*/action.lua; do
    echo "      - name: $(basename "$(dirname "$action")")"
    echo "        action.lua: |"
    sed 's/^./          &/' "$action"
  done
done
