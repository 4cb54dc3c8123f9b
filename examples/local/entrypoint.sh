#!/bin/bash
# Runs a local cluster until the container stops. The arguments are options of `shoal local up`.
set -eu
trap 'exec shoal local stop' TERM INT
shoal local up --expose "$@"
sleep infinity &
wait # This also reaps the nodes that are powered off.
