# Fails when Debian has updated a library that the latest release contains. The remedy is a new release.
name: Libraries

on:
  schedule:
    - cron: "43 5 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  updates:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@34e114876b0b11c390a56381ad16ebd13914f8d5 # v4.3.1
        with:
          persist-credentials: false
      - run: |
          tag=$(gh release list --exclude-drafts --exclude-pre-releases --limit 1 --json tagName --jq '.[].tagName')
          if [ -z "$tag" ]; then
            echo "::notice::There is no release to check."
          else
            gh release download "$tag" --pattern "*-linux-$(dpkg --print-architecture).cdx.json" --output sbom.json
            .ci/in-debian scripts/release/updates sbom.json
          fi
        env:
          GH_TOKEN: ${{ github.token }}
