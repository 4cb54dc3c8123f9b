#!/usr/bin/env bash
# machine.sh FUNCTION ARGUMENT...: calls a function of scripts/lib/machines.sh for the run in MACHINES_RUN.
set -euo pipefail
run=$MACHINES_RUN
source "$(dirname -- "$0")/../../../scripts/lib/common.sh"
source "$SHOAL_ROOT/scripts/lib/machines.sh"
machines_open "$run"
"$@"
[[ $1 != machine_power_off ]] || echo "$MACHINE_OFF_US"
