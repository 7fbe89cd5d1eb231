#!/usr/bin/env bash
# Builds the static operator for amd64 or arm64, and writes the files of its image into a directory.
# Another architecture than that of the machine requires rustup, and root on Debian.
set -euo pipefail
cd "$(dirname "$0")/.."

case ${1:-}:$# in
  amd64:2) processor=x86_64 ;;
  arm64:2) processor=aarch64 ;;
  *)
    echo "usage: $0 amd64|arm64 DIRECTORY" >&2
    exit 2
    ;;
esac
target=$processor-unknown-linux-gnu

if [[ $(uname -m) != "$processor" ]]; then
  apt-get update
  apt-get install --yes --no-install-recommends "crossbuild-essential-$1"
  rustup target add "$target"
  export "CARGO_TARGET_${processor^^}_UNKNOWN_LINUX_GNU_LINKER=$processor-linux-gnu-gcc"
fi

# The musl target is not needed: glibc supports static linking, and resolves names without further files since 2.34.
RUSTFLAGS="-C target-feature=+crt-static" \
  cargo build --locked --profile dist --target "$target" --package soak-operator --bin soak-operator

install -D "${CARGO_TARGET_DIR:-target}/$target/dist/soak-operator" "$2/soak-operator"
install -d -m 1777 "$2/tmp"
# Requests to public servers need the public certificate authorities.
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$2/etc/ssl/certs/ca-certificates.crt"
