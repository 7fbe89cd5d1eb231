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
# The musl target is not needed: glibc supports static linking, and resolves names without more files since 2.34.
flags=-Ctarget-feature=+crt-static

if [[ $(uname -m) != "$processor" ]]; then
  apt-get update
  apt-get install --yes --no-install-recommends "crossbuild-essential-$1"
  rustup target add "$target"
  export "CARGO_TARGET_${processor^^}_UNKNOWN_LINUX_GNU_LINKER=$processor-linux-gnu-gcc"
  # In Debian 12's cross package for amd64, libm.a is a linker script that names the files of the native package.
  if [[ $processor == x86_64 ]]; then
    mkdir -p target/cross-libraries
    sed 's#/usr/lib/x86_64-linux-gnu/#/usr/x86_64-linux-gnu/lib/#g' /usr/x86_64-linux-gnu/lib/libm.a >target/cross-libraries/libm.a
    flags+=" -Lnative=target/cross-libraries"
  fi
fi

RUSTFLAGS=$flags cargo build --locked --profile dist --target "$target" --package soak-operator --bin soak-operator

install -D "${CARGO_TARGET_DIR:-target}/$target/dist/soak-operator" "$2/soak-operator"
install -d -m 1777 "$2/tmp"
# Requests to public servers need the public certificate authorities.
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$2/etc/ssl/certs/ca-certificates.crt"
