#!/usr/bin/env bash
# Downloads scikit-learn and its dependencies into packages/, so that the image builds offline.
# Requires Debian 12.
set -euo pipefail
cd "$(dirname -- "$0")"
folder=${1:-packages}
mkdir -p "$folder/partial"
folder=$(realpath -- "$folder")
: >"$folder/none"
apt-get -q -o Dir::State::status="$folder/none" -o Dir::Cache::archives="$folder" -o Debug::NoLocking=1 \
    -o APT::Sandbox::User=root install -y --download-only --no-install-recommends python3-sklearn
rm -r -- "$folder/none" "$folder/partial"
