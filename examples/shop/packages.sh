#!/usr/bin/env bash
# Downloads the packages of each component into packages/PART, so that the images build offline.
# Requires Debian 12.
set -euo pipefail
cd "$(dirname -- "$0")"
directory=${1:-packages}

# fetch PART PACKAGE...: includes all dependencies, even those that are installed on this machine.
fetch() {
    local part=$directory/$1
    mkdir -p "$part/partial"
    : >"$part/none"
    apt-get -q -o Dir::State::status="$(realpath "$part/none")" -o Dir::Cache::archives="$(realpath "$part")" -o Debug::NoLocking=1 \
        -o APT::Sandbox::User=root install -y --download-only --no-install-recommends "${@:2}"
    rm -r -- "$part/none" "$part/partial"
}

fetch web nginx-light
fetch api python3-psycopg2 python3-redis
fetch cache redis-server
fetch database postgresql
