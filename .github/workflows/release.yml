# Publishes a release for each tag such as v0.2.0. See "Make a release" in docs/CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  # This job runs compilers and installs packages, so it gets neither the key nor the right to publish.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: .ci/in-debian .ci/run full
      - uses: mamba-org/setup-micromamba@v2 # For zig, which compiles the client for macOS.
      - run: .ci/in-debian env SHOAL_UPGRADE=1 scripts/package
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: build-release/packages
          if-no-files-found: error

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: packages
      - run: .ci/publish packages
        env:
          GH_TOKEN: ${{ github.token }}
          SIGNING_KEY: ${{ secrets.SHOAL_SIGNING_KEY }}
