# shellcheck shell=sh
# Helpers for guests that run several agents in network namespaces. The guest defines `fail`.

say() { echo "[$(cut -d' ' -f1 /proc/uptime)] $*"; }
# soon SECONDS WHAT COMMAND...
soon() {
    seconds=$1 what=$2
    shift 2
    until=$(($(cut -d. -f1 /proc/uptime) + seconds))
    while ! "$@" >/dev/null 2>&1; do
        [ "$(cut -d. -f1 /proc/uptime)" -lt "$until" ] || fail "not within $seconds s: $what"
        sleep 0.5
    done
    say "ok: $what"
}
# inside NAME COMMAND...: runs the command in that machine's network namespace.
inside() {
    machine=$1
    shift
    nsenter -n -t "$(cat "/run/$machine.pid")" "$@"
}

# namespace NAME: creates the network namespace of a machine.
namespace() {
    unshare -n sh -c "echo \$\$ >/run/$1.pid; exec sleep 100000" &
    until [ -s "/run/$1.pid" ]; do sleep 0.1; done
    inside "$1" sh -c 'echo 0 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter'
    inside "$1" /opt/ip link set lo up
}
# agent NAME OPTION...
agent() {
    name=$1
    shift
    nsenter -n -t "$(cat "/run/$name.pid")" shoal agent --name "$name" --data-dir "/var/lib/$name" --run-dir "/run/$name" \
        --cgroup-parent "shoal-$name" "$@" >>"/run/$name.log" 2>&1 &
    echo $! >"/run/$name.agent"
}
members_are() { [ "$(shoal get nodes --no-headers | grep -c ' Ready ')" = "$1" ]; }
pods_are_ready() { [ "$(shoal get pods --no-headers | grep -c ' 1/1 ')" = "$1" ]; }
field() { shoal get "$1" -o "jsonpath=$2"; }
