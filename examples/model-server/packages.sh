#!/usr/bin/env bash
# Fetches scikit-learn and all that it needs into packages/, on any Debian 12 machine: the image is then built without
# a network.
set -euo pipefail
cd "$(dirname -- "$0")"
folder=${1:-packages}
mkdir -p "$folder/partial"
folder=$(realpath -- "$folder")
: >"$folder/none"
apt-get -q -o Dir::State::status="$folder/none" -o Dir::Cache::archives="$folder" -o Debug::NoLocking=1 \
    -o APT::Sandbox::User=root install -y --download-only --no-install-recommends python3-sklearn
rm -r -- "$folder/none" "$folder/partial"
