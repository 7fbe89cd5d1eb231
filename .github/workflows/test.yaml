# Runs the tests that need no cluster. This workflow has never been executed; see docs/development/releases.md.
name: Test

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

permissions: {contents: read}

defaults:
  run: {shell: bash}

env:
  CARGO_INCREMENTAL: "0"
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  test:
    runs-on: ubuntu-24.04
    steps:
      - &checkout
        uses: actions/checkout@v5
        with: {persist-credentials: false}
      - &tools
        name: Install tools
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
          sudo apt-get update
          sudo apt-get install --yes lua5.1 shellcheck
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/tools" --override-channels --channel conda-forge \
            actionlint=1.7.12 biome=2.4.10 cargo-deny=0.19.0 cargo-llvm-cov=0.8.5
          echo "$RUNNER_TEMP/tools/bin" >>"$GITHUB_PATH"
      - uses: actions/setup-go@v6
        with: {go-version: "1.27", cache-dependency-path: tools/xtask/go/*/go.sum}
      - run: docker buildx build --check .
      - run: cargo xtask test lint
      - run: cargo xtask test audit
      - run: cargo xtask test unit

  coverage:
    runs-on: ubuntu-24.04
    steps:
      - *checkout
      - *tools
      - run: cargo xtask test coverage
      - uses: actions/upload-artifact@v4
        with: {name: coverage, path: target/llvm-cov/html}
