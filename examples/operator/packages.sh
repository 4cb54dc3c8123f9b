#!/usr/bin/env bash
# Downloads the Kubernetes client for Python and its dependencies into packages/, so that the image builds offline.
# Requires Debian 12.
set -euo pipefail
cd "$(dirname -- "$0")"
directory=${1:-packages}
mkdir -p "$directory/partial"
: >"$directory/none"
apt-get -q -o Dir::State::status="$(realpath "$directory/none")" -o Dir::Cache::archives="$(realpath "$directory")" -o Debug::NoLocking=1 \
    -o APT::Sandbox::User=root install -y --download-only --no-install-recommends python3-kubernetes
rm -r -- "$directory/none" "$directory/partial"
