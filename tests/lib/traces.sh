# shellcheck shell=bash
# What an agent and its pods leave on a machine (scripts/lib/machines.sh). Sourced after cluster.sh.

# shoal_processes NAME: "PID COMMAND" of each process of Shoal's own there, pauses of pods included; as the host counts.
shoal_processes() {
    local pid words
    for pid in $(machine_pids "$1"); do
        mapfile -d '' -t words 2>/dev/null <"/proc/$pid/cmdline" || continue
        case "${words[0]:-}" in
        pause) printf '%s pause\n' "$pid" ;;
        shoal) printf '%s %s\n' "$pid" "${words[1]}" ;;
        esac
    done
}
shoal_processes_count() { shoal_processes "$1" | cut -d ' ' -f 2 | sort | uniq -c | awk '{ print $2 "=" $1 }' | xargs; }

# network_of NAME: its links, addresses, routes, rules and settings, without what changes by itself.
network_of() {
    machine_exec "$1" sh -c 'ip -o link; ip -o address; ip rule; ip route show table all; ip -6 route show table all; nft -s list ruleset
        grep -rs . /proc/sys/net | grep -vE "conntrack_count|/random|uuid|stable_secret|dev_weight|route/flush|neigh/"' |
        sed -E 's/(valid_lft|preferred_lft|expires) [0-9a-z]+//g' | sort
}

# traces_of_pods NAME: processes, cgroups, mounts, the network and files. The logs of pods that have ended are kept on purpose.
traces_of_pods() {
    shoal_processes_count "$1"
    container_pids "$1"
    find "${_cgroup_roots[@]/%//shoal/$MACHINES_RUN/$1}" -type d
    machine_exec "$1" sh -c 'cut -d " " -f 5 /proc/self/mountinfo; find /run /tmp /dev/shm /var/lib/shoal ! -path "/var/lib/shoal/ended/*"' | sort
    network_of "$1"
}
