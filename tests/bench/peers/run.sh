#!/usr/bin/env bash
# Benchmarks Shoal, Kubernetes, Nomad and Docker Swarm in turn, on machines made of namespaces. Run as root. See README.md.
#   run.sh [SYSTEM...] [MEASUREMENT...]      the default is all systems and the usual measurements
# Prints "name<TAB>median<TAB>min<TAB>max" for each result. Lines that start with # are comments.
# Systems: shoal shoal-majority kubernetes nomad swarm
# Measurements: up idle apply1 apply10 apply100 roll jobs death api list pods hold
# With the word lived-in, the cluster first gets the lived-in state. Nomad and Swarm have none.
# Only for Shoal, and only if named: cost-start cost-status cost-write cost-heal cost-join
# Not for Swarm, and only if named: disturbances, which is short for disturb-{blip3,blip10,blip45,pause,switch,reboot,death}
# Environment:
#   SHOAL_BIN          the binary to test [the release build]
#   SHOAL_MACHINES     the directory for the machines' disks [/var/tmp/shoal-peers]
#   PEERS_PATH         directories with the programs of the other systems, searched before PATH
#   CNI_PATH           the directory with the bridge, host-local and loopback plugins [/usr/lib/cni]
#   BENCH_SERVERS      the number of servers of Kubernetes, Nomad and Swarm, 1 or 3 [3]
#   BENCH_TRIALS       the maximum number of trials of each measurement
#   BENCH_PATIENCE     a multiplier for all timeouts and time budgets [1]
#   BENCH_PODS, BENCH_JOBS, BENCH_OBJECTS    smaller sizes for a short run [100, 200, 5000]
#   BENCH_SCALE        a multiplier for the size of the lived-in state [1]
#   BENCH_SCALE_JOBS   a further multiplier for its finished Jobs [1]
#   BENCH_POD_NODE     the worker that runs all of its pods [any]
#   BENCH_PERF         a directory that receives a profile of the agents for each cost
#   BENCH_LOGS         a directory that receives the logs of all machines
#   SHOAL_MEMBERS      the number of Shoal nodes, 3 or 4 [3]
#   SHOAL_AGENT_FLAGS  extra options for each agent
#   KUBE_QPS           the rate limit of the controller manager, scheduler and kubelet; empty for their defaults [10000]
#   NOMAD_DRIVER       docker, exec or raw_exec [docker]
set -euo pipefail
here=$(cd -- "$(dirname -- "$0")" && pwd)
export SHOAL_MACHINES=${SHOAL_MACHINES:-/var/tmp/shoal-peers} BENCH_SERVERS=${BENCH_SERVERS:-3} PYTHONDONTWRITEBYTECODE=1
if [[ ${1:-} == -h || ${1:-} == --help ]]; then exec sed -n '2,/^set /s/^# \{0,1\}//p' "$0"; fi

# All cgroups of a run are under this one, in every hierarchy.
subtree=shoal/peers
mapfile -t hierarchies < <(awk '$3 ~ /^cgroup2?$/ && $2 ~ "^/sys/fs/cgroup" { print $2 }' /proc/self/mounts)

# create_cgroup PATH: the new cgroup inherits its parent's controllers (v2) or CPU set (v1).
create_cgroup() {
    local parent=${1%/*} name
    mkdir -p "$1"
    if [[ -e $parent/cgroup.controllers ]]; then
        for name in $(<"$parent/cgroup.controllers"); do
            echo "+$name" >"$parent/cgroup.subtree_control" 2>/dev/null || true
        done
    else
        for name in cpuset.cpus cpuset.mems; do
            [[ ! -e $1/$name || -n $(<"$1/$name") ]] || cat "$parent/$name" >"$1/$name"
        done
    fi
}

# Hides all cgroups outside the subtree. Must run in a private mount namespace.
enter_subtree() {
    local root aside
    aside=$(mktemp -d)
    for root in "${hierarchies[@]}"; do
        create_cgroup "$root/shoal"
        create_cgroup "$root/$subtree"
        mount --bind "$root/$subtree" "$aside"
        umount -l "$root"
        mount --move "$aside" "$root"
    done
    rmdir "$aside"
}

# bench.py runs in the switch's network namespace, so neither it nor the systems can reach other hosts.
if [[ ${1:-} == --one ]]; then
    enter_subtree
    source "$here/../../../scripts/lib/common.sh"
    source "$SHOAL_ROOT/scripts/lib/machines.sh"
    machines_begin "$2"
    if [[ $* == *cost-join* || ($2 != shoal* && $BENCH_SERVERS == 3) ]]; then machines_make 6; else machines_make 4; fi
    export MACHINES_RUN MACHINES_DIR SHOAL_BIN
    status=0
    setpriv --pdeathsig KILL nsenter -t "$(<"$MACHINES_DIR/switch.pid")" -n python3 "$here/bench.py" "${@:2}" &
    driver=$!
    trap 'kill -KILL "$driver" 2>/dev/null; exit 143' TERM HUP INT
    wait "$driver" || status=$?
    if [[ -n ${BENCH_LOGS:-} ]]; then
        for name in $(machine_names); do
            mkdir -p "$BENCH_LOGS/$2/$name"
            cp -- "$(machine_dir "$name")"/log/* "$BENCH_LOGS/$2/$name/"
        done
    fi
    exit "$status"
fi

[[ $BENCH_SERVERS == [13] ]] || { echo "BENCH_SERVERS must be 1 or 3" >&2; exit 2; }
systems=() measures=()
for word in "$@"; do
    case $word in
    shoal | shoal-majority | kubernetes | nomad | swarm) systems+=("$word") ;;
    up | idle | apply1 | apply10 | apply100 | roll | jobs | death | api | list | pods | hold) measures+=("$word") ;;
    lived-in | cost-start | cost-status | cost-write | cost-heal | cost-join) measures+=("$word") ;;
    disturb-blip3 | disturb-blip10 | disturb-blip45 | disturb-pause | disturb-switch | disturb-reboot | disturb-death) measures+=("$word") ;;
    disturbances) measures+=(disturb-{blip3,blip10,blip45,pause,switch,reboot,death}) ;;
    *) echo "unknown system or measurement: $word (try --help)" >&2; exit 2 ;;
    esac
done
if ((${#systems[@]} == 0)); then
    systems=(shoal kubernetes nomad swarm)
    ((BENCH_SERVERS == 1)) || systems+=(shoal-majority)
fi
status=0 child=''
trap 'rmdir -- "${hierarchies[@]/%//$subtree}" 2>/dev/null || true' EXIT
trap 'kill -TERM "$child" 2>/dev/null; wait; exit 130' TERM HUP INT
run_one() {
    case $* in nomad*lived-in* | swarm*lived-in* | swarm*disturb-*) return 0 ;; esac
    [[ $1 == shoal || $* != *cost-* ]] || return 0
    setpriv --pdeathsig TERM unshare --mount --propagation private bash "$here/run.sh" --one "$@" &
    child=$!
    wait "$child" || status=1
}
for system in "${systems[@]}"; do
    run_one "$system" "${measures[@]}"
    # Three lived-in servers of Kubernetes would need about 20 GB of memory.
    ((${#measures[@]} || BENCH_SERVERS == 3)) || run_one "$system" lived-in
done
echo "# all: $SECONDS s"
exit "$status"
