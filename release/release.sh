#!/usr/bin/env bash
# Steps of a release. Each step reads and writes files in target/release-files. See docs/development/releases.md.
set -euo pipefail
cd "$(dirname "$0")/.."
files=target/release-files
mkdir -p $files
version=$(sed -n 's/^version = "\(.*\)".*/\1/p' Cargo.toml)

# check TAG: fails unless the tag, the crates and the chart have the same version.
check() {
  local chart=charts/soak-operator/Chart.yaml
  if [[ $1 != "v$version" ]] || ! grep -Fxq "version: $version" $chart || ! grep -Fxq "appVersion: $version" $chart; then
    echo "error: the tag must be v$version, and version and appVersion in $chart must be $version, as in Cargo.toml" >&2
    exit 1
  fi
}

# plugin OS-ARCHITECTURE BINARY: packs the plugin.
plugin() {
  tar -czf "$files/kubectl-soak-$1.tar.gz" LICENSE -C "$(dirname "$2")" "$(basename "$2")"
}

# krew REPOSITORY_URL: writes the krew manifest for all packed plugins.
krew() {
  local archive platform binary digest
  cat <<END
apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: soak
spec:
  version: v$version
  homepage: $1
  shortDescription: Start, watch and judge soak runs
  description: Starts and controls the runs of soak-operator, and creates reports on them.
  platforms:
END
  for archive in "$files"/kubectl-soak-*.tar.gz; do
    platform=$(basename "${archive##*/kubectl-soak-}" .tar.gz)
    binary=$(tar -tzf "$archive" | grep '^kubectl-soak')
    digest=$(sha256sum "$archive")
    cat <<END
    - selector:
        matchLabels: {os: ${platform%-*}, arch: ${platform#*-}}
      uri: $1/releases/download/v$version/${archive##*/}
      sha256: "${digest%% *}"
      bin: $binary
END
  done
} >$files/soak.yaml

# image REGISTRY_PATH ARCHIVE...: pushes OCI archives as one image for all architectures, and prints it with its digest.
image() {
  local image=$1/soak-operator:$version manifests=() archive layout architecture
  for archive in "${@:2}"; do
    layout=$(mktemp -d)
    tar -xf "$archive" -C "$layout"
    architecture=$(jq --raw-output '.manifests[0].platform.architecture' "$layout/index.json")
    crane push "$layout" "$image-$architecture" >&2
    manifests+=(--manifest "$image-$architecture")
    rm -r "$layout"
  done
  crane index append --tag "$image" "${manifests[@]}" >&2
  crane digest --full-ref "$image"
}

# chart REGISTRY_PATH [HELM_OPTION...]: pushes the chart with the released image as its default, and prints it with its digest.
chart() {
  local copy
  copy=$(mktemp -d)
  cp -r charts/soak-operator/. "$copy"
  sed -i "s|repository: localhost/soak-operator|repository: $1/soak-operator|" "$copy/values.yaml"
  helm package "$copy" --destination $files >&2
  rm -r "$copy"
  helm push "$files/soak-operator-$version.tgz" "oci://$1/charts" "${@:2}" >&2
  crane digest --full-ref "$1/charts/soak-operator:$version"
}

# describe: writes the SBOM, the changes since the previous release, and the checksums of all files.
describe() {
  local previous checksums
  syft scan file:Cargo.lock --quiet --source-name soak-operator --source-version "$version" --output "spdx-json=$files/sbom.spdx.json"
  previous=$(git describe --tags --abbrev=0 --match 'v*' HEAD^ 2>/dev/null || true)
  git log --no-merges --format='- %s (%h)' "${previous:+$previous..}HEAD" >$files/CHANGELOG.md
  rm -f $files/SHA256SUMS*
  checksums=$(cd $files && sha256sum -- *)
  echo "$checksums" >$files/SHA256SUMS
}

case ${1:-} in
  check | plugin | krew | image | chart | describe) "$@" ;;
  *)
    echo "error: the step must be one of check, plugin, krew, image, chart, describe" >&2
    exit 2
    ;;
esac
