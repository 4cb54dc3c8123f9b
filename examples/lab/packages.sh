#!/usr/bin/env bash
# Fetches Jupyter, Dask and scikit-learn with all that they need into packages/, on any Debian 12 machine: the image is then built
# without a network.
set -euo pipefail
cd "$(dirname -- "$0")"
folder=${1:-packages}
mkdir -p "$folder/partial"
: >"$folder/none"
apt-get -q -o Dir::State::status="$(realpath "$folder/none")" -o Dir::Cache::archives="$(realpath "$folder")" -o Debug::NoLocking=1 \
    -o APT::Sandbox::User=root install -y --download-only --no-install-recommends jupyter-notebook python3-distributed python3-sklearn
rm -r -- "$folder/none" "$folder/partial"
