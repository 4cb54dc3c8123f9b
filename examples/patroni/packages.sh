#!/usr/bin/env bash
# Downloads Patroni, PostgreSQL and their dependencies into packages/, so that the image builds offline.
# Requires Debian 12.
set -euo pipefail
cd "$(dirname -- "$0")"
directory=${1:-packages}
mkdir -p "$directory/partial"
directory=$(realpath -- "$directory")
: >"$directory/none"
apt-get -q -o Dir::State::status="$directory/none" -o Dir::Cache::archives="$directory" -o Debug::NoLocking=1 \
    -o APT::Sandbox::User=root install -y --download-only --no-install-recommends patroni postgresql-15
rm -r -- "$directory/none" "$directory/partial"
