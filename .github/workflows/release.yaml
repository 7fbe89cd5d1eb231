# Publishes a release for a tag. This workflow has never been executed; see docs/development/releases.md.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {contents: read}

defaults:
  run: {shell: bash}

env:
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  check:
    runs-on: ubuntu-24.04
    steps:
      - &checkout
        uses: actions/checkout@v5
        with: {persist-credentials: false, fetch-depth: 0}
      - run: release/release.sh check "$GITHUB_REF_NAME"

  test:
    needs: check
    uses: ./.github/workflows/test.yaml

  image:
    needs: check
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
      - *checkout
      - run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
          archive=$(cargo xtask image | tail -n 1)
          cp "$archive" "image-$RUNNER_ARCH.tar"
      - uses: actions/upload-artifact@v4
        with: {name: "image-${{ runner.arch }}", path: image-*.tar}

  plugin:
    needs: check
    strategy:
      matrix:
        include:
          - {platform: linux-amd64, runner: ubuntu-24.04, target: x86_64-unknown-linux-gnu}
          - {platform: linux-arm64, runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-gnu}
          - {platform: darwin-amd64, runner: macos-15, target: x86_64-apple-darwin}
          - {platform: darwin-arm64, runner: macos-15, target: aarch64-apple-darwin}
          - {platform: windows-amd64, runner: windows-2025, target: x86_64-pc-windows-msvc, suffix: .exe}
    runs-on: ${{ matrix.runner }}
    env:
      TARGET: ${{ matrix.target }}
      BINARY: target/${{ matrix.target }}/dist/kubectl-soak${{ matrix.suffix }}
      RUSTFLAGS: -C target-feature=+crt-static
    steps:
      - *checkout
      - run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target "$TARGET"
          cargo build --locked --profile dist --target "$TARGET" --package kubectl-soak
          "$BINARY" validate examples/etcd-rolling-restart
          release/release.sh plugin ${{ matrix.platform }} "$BINARY"
      - uses: actions/upload-artifact@v4
        with: {name: "plugin-${{ matrix.platform }}", path: target/release-files}

  publish:
    needs: [test, image, plugin]
    runs-on: ubuntu-24.04
    permissions: {contents: write, packages: write, id-token: write}
    env:
      REGISTRY_PATH: ${{ vars.REGISTRY_PATH }}
    steps:
      - *checkout
      - uses: actions/download-artifact@v5
        with: {pattern: plugin-*, path: target/release-files, merge-multiple: true}
      - uses: actions/download-artifact@v5
        with: {pattern: image-*, path: target/images, merge-multiple: true}
      - name: Install tools
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/tools" --override-channels --channel conda-forge \
            cosign=3.0.4 crane=0.21.6 syft=1.44.0
          echo "$RUNNER_TEMP/tools/bin" >>"$GITHUB_PATH"
      - name: Push, sign and publish
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          crane auth login "${REGISTRY_PATH%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          helm registry login "${REGISTRY_PATH%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          image=$(release/release.sh image "$REGISTRY_PATH" target/images/*.tar)
          chart=$(release/release.sh chart "$REGISTRY_PATH")
          release/release.sh krew "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          release/release.sh describe
          cd target/release-files
          cosign sign --yes --recursive "$image" "$chart"
          cosign attest --yes --type spdxjson --predicate sbom.spdx.json "$image"
          cosign sign-blob --yes --bundle SHA256SUMS.sigstore.json SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file CHANGELOG.md ./*
