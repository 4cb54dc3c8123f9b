# shellcheck shell=bash
# shellcheck disable=SC2034 # MACHINE_OFF_US is read by the scripts that source this.
# Simulates Linux machines on one host, for the benchmarks and the cluster tests.
#
# A machine is an init process with its own mount, network, PID, UTS, IPC and cgroup namespaces:
#   - Its root is a tmpfs with the host's /usr (read-only), a small /etc, and new /dev, /proc, /sys, /run and /tmp.
#     Only /var/lib/shoal, /var/log and /etc/shoal are stored in the run's directory and survive a power failure.
#   - Its cgroup root is shoal/<run>/<machine> in every hierarchy of the host (v1, v2 or both).
#   - Its eth0 is 10.77.0.(10 + number)/24, connected to the switch: a bridge in a separate network namespace.
# A run is one set of machines. It creates no mounts, links or routes in the host's namespaces, so runs cannot interfere
# with each other. Killing a machine's init process simulates a power failure: the kernel kills all its processes and
# frees its resources. On the host, a run has only one directory and one cgroup per hierarchy, which machines_destroy
# removes.
#
# Usage:  source common.sh; source machines.sh; machines_begin test; machines_make 5; machine_exec m1 ip address
# Another process can attach with machines_open RUN. Machines are named m1, m2, and so on. State is kept in files, so
# the functions also work in subshells.

MACHINES_HOME=${SHOAL_MACHINES:-/var/tmp/shoal-machines}
MACHINES_MAX=128 # The number of entries in each machine's /etc/hosts.
_machines_count=0
MACHINES_RUN=''
MACHINES_DIR=''

# --- the run ----------------------------------------------------------------------------------------------------

# machines_begin PREFIX: creates an empty run, which is destroyed when the calling script exits. If the script is killed
# with SIGKILL, the next machines_begin removes the run.
machines_begin() {
    need_root
    [[ -z $MACHINES_RUN ]] || die "a run is already open: $MACHINES_RUN"
    _machines_pick_home
    machines_sweep
    machines_need_space 0
    MACHINES_RUN=$1-$$-$RANDOM
    MACHINES_DIR=$MACHINES_HOME/$MACHINES_RUN
    mkdir -p "$MACHINES_DIR/machines"
    printf '%s %s\n' "$$" "$(_process_birth $$)" >"$MACHINES_DIR/owner"
    : >"$MACHINES_DIR/namespaces"
    trap _machines_on_exit EXIT
    trap 'exit 130' INT
    trap 'exit 143' TERM HUP
}

# machines_need_space SIZE_MIB: exits unless the machines, which share one disk, can write this much.
machines_need_space() { _machines_check_space "$1" || exit 1; }

# Nodes begin to refuse work at 2.5 times their reserve, which is a tenth of the disk and at most 10 GiB (ADR 0266).
_machines_check_space() {
    local -i used_mib free_mib reserve_mib needed_mib
    [[ -d $MACHINES_HOME ]] || return 0 # The last run removes it.
    read -r used_mib free_mib < <(df --block-size=1M --output=used,avail "$MACHINES_HOME" | tail -n 1)
    reserve_mib=$(((used_mib + free_mib) / 10))
    needed_mib=$(($1 + (reserve_mib < 10240 ? reserve_mib : 10240) * 5 / 2))
    ((free_mib < needed_mib)) || return 0
    warn "$MACHINES_HOME has $free_mib MiB free, and the nodes need $needed_mib MiB; set SHOAL_MACHINES to a directory on an emptier disk"
    return 1
}

# machines_open RUN: attaches to a run that another process created.
machines_open() {
    MACHINES_RUN=$1
    MACHINES_DIR=$MACHINES_HOME/$1
    [[ -d $MACHINES_DIR ]] || die "no such run: $1"
}

# machines_list_runs: prints the names of all runs, one per line.
machines_list_runs() {
    local dir
    for dir in "$MACHINES_HOME"/*/; do
        [[ -f $dir/owner ]] && basename -- "$dir"
    done
    return 0
}

# machines_sweep: destroys the runs whose owner has died. A lock serializes concurrent sweeps.
machines_sweep() {
    local run pid birth lock
    [[ -d $MACHINES_HOME ]] || return 0
    exec {lock}<"$MACHINES_HOME"
    flock "$lock"
    for run in $(machines_list_runs); do
        read -r pid birth 2>/dev/null <"$MACHINES_HOME/$run/owner" || continue # The run is starting or ending.
        [[ $(_process_birth "$pid") == "$birth" ]] && continue
        (machines_open "$run" && machines_destroy)
    done
    exec {lock}<&-
}

_machines_on_exit() {
    local -i status=$?
    trap - EXIT INT TERM HUP
    ((status == 0)) || _machines_check_space 0 || true # A test that has filled the disk only reports a timeout.
    machines_destroy || status=1
    exit "$status"
}

# overlayfs cannot hold the upper layers of another overlay, so use /dev/shm when running in a container, as in CI.
_machines_pick_home() {
    mkdir -p "$MACHINES_HOME"
    if [[ $(stat -f -c %T "$MACHINES_HOME") == overlayfs ]]; then
        MACHINES_HOME=/dev/shm/shoal-machines
        mkdir -p "$MACHINES_HOME"
    fi
}

# --- setup ------------------------------------------------------------------------------------------------------

# machines_make N: creates the switch, and boots and connects m1..mN. If SHOAL_BIN exists, it is installed on them as
# `shoal`. If SHOAL_CLIENT_BIN is set, the last machine gets that binary instead.
machines_make() {
    local -i count=$1 number
    _machines_count=$count
    mkdir -p "$MACHINES_DIR/bin"
    if [[ -x $SHOAL_BIN ]]; then
        cp -- "$SHOAL_BIN" "$MACHINES_DIR/bin/shoal"
    fi
    _switch_make
    for ((number = 1; number <= count; number++)); do
        _machine_spawn_init "m$number" "$number"
    done
    for ((number = 1; number <= count; number++)); do
        _machine_finish_boot "m$number"
    done
    if [[ -n ${SHOAL_CLIENT_BIN:-} ]]; then
        cp -- "$SHOAL_CLIENT_BIN" "$MACHINES_DIR/bin/client"
        machine_exec "m$count" mount --bind /opt/shoal/bin/client /opt/shoal/bin/shoal
    fi
}

machine_names() {
    local dir
    for dir in "$MACHINES_DIR"/machines/m{?,??,???}; do
        [[ ! -d $dir ]] || printf '%s\n' "${dir##*/}"
    done
}
machine_address() {
    local link=77
    [[ ! -e $MACHINES_DIR/machines/$1/far ]] || link=78
    printf '10.%d.0.%d' "$link" $((10 + ${1#m}))
}
# The MAC address must survive a reboot, because other machines cache it.
machine_mac() { printf '02:73:68:6f:61:%02x' $((10 + ${1#m})); }
machine_dir() { printf '%s/machines/%s' "$MACHINES_DIR" "$1"; }
machine_log() { printf '%s/machines/%s/log/%s.log' "$MACHINES_DIR" "$1" "${2:-agent}"; }
machine_is_on() { [[ -s $(machine_dir "$1")/pid ]]; }

_switch_make() {
    local pid
    unshare --net --fork --kill-child --propagation unchanged sleep infinity </dev/null >/dev/null 2>&1 &
    pid=$(_child_of $!)
    printf '%s\n' $! >"$MACHINES_DIR/switch.parent"
    disown $!
    printf '%s\n' "$pid" >"$MACHINES_DIR/switch.pid"
    _record_namespaces "$pid" net
    _switch_ip <<'IP'
link set lo up
link add name switch type bridge forward_delay 0 mcast_snooping 0
address add 10.77.0.1/24 dev switch
link set switch up
IP
}

_switch_ip() { nsenter -t "$(<"$MACHINES_DIR/switch.pid")" -n ip -batch -; }

_machine_spawn_init() {
    local name=$1 dir
    dir=$(machine_dir "$name")
    mkdir -p "$dir/disk/var-lib-shoal" "$dir/disk/var-log" "$dir/disk/etc-shoal" "$dir/log"
    rm -f "$dir/ready"
    mkfifo "$dir/ready"
    _cgroups_locked _cgroups_make "$name"
    (
        _cgroups_enter "$name"
        export MACHINE_NAME=$name MACHINE_DIR=$dir MACHINE_RUN_DIR=$MACHINES_DIR MACHINE_TREE=$SHOAL_ROOT MACHINES_MAX
        exec unshare --mount --net --pid --uts --ipc --cgroup --fork --kill-child --propagation private \
            bash "$SHOAL_ROOT/scripts/lib/machine-init.sh" </dev/null >"$dir/log/init.log" 2>&1
    ) &
    printf '%s\n' $! >"$dir/parent"
    disown $!
}

_machine_finish_boot() {
    local name=$1 dir pid answer=''
    dir=$(machine_dir "$name")
    # Open the FIFO read-write, so that the open does not block if the init process has already died.
    read -rt 20 answer <>"$dir/ready" || true
    if [[ $answer != ready ]]; then
        warn "machine $name did not boot:"
        cat -- "$dir/log/init.log" >&2
        return 1
    fi
    pid=$(_child_of "$(<"$dir/parent")")
    _cgroups_settle "$name" "$(<"$dir/parent")"
    printf '%s\n' "$pid" >"$dir/pid"
    _record_namespaces "$pid" mnt net pid uts ipc cgroup
    _machine_plug "$name" "$pid"
}

# All network namespaces share one ARP table with 1,024 dynamic entries, which a full mesh of 33 machines overflows.
# Permanent entries do not count toward that limit.
_dynamic_neighbors_max=30
_neighbors() {
    local -i number
    ((_machines_count > _dynamic_neighbors_max)) || return 0
    for ((number = 1; number <= _machines_count; number++)); do
        [[ m$number != "$1" ]] || continue
        # Command substitutions would fork 20,000 times for 100 machines.
        printf 'neighbor replace '
        machine_address "m$number"
        printf ' lladdr '
        machine_mac "m$number"
        printf ' dev eth0 nud permanent\n'
    done
}

_machine_plug() {
    local name=$1 pid=$2
    # The kernel destroys network namespaces asynchronously, so the veth from the previous boot may still exist.
    printf 'link delete port-%s\n' "$name" | _switch_ip 2>/dev/null || true
    _switch_ip <<IP
link add name port-$name type veth peer name eth0 address $(machine_mac "$name") netns $pid
link set port-$name master switch up
IP
    nsenter -t "$pid" -n ip -batch - <<IP
link set lo up
address add $(machine_address "$name")/24 dev eth0
link set eth0 up
route add default via 10.77.0.1
$(_neighbors "$name")
IP
    # The bridge can take up to a second to detect the carrier.
    await 5 _port_forwards "$name" || {
        warn "the link of $name did not come up"
        return 1
    }
}
_port_forwards() { nsenter -t "$(<"$MACHINES_DIR/switch.pid")" -n ip -d link show "port-$1" | grep -q 'state forwarding'; }

# --- operations -------------------------------------------------------------------------------------------------

# machine_exec NAME COMMAND...: runs COMMAND in the machine's namespaces and cgroup, and returns its exit status.
machine_exec() { (machine_become "$@"); }

# machine_spawn NAME TITLE COMMAND...: runs COMMAND in the background. Its output goes to machine_log NAME TITLE, and
# its PID inside the machine goes to the machine's /run/TITLE.pid.
machine_spawn() {
    local name=$1 title=$2 log
    shift 2
    log=$(machine_log "$name" "$title")
    machine_exec "$name" rm -f "/run/$title.pid"
    # shellcheck disable=SC2016
    (machine_become "$name" setsid bash -c 'echo $$ >"/run/$0.pid"; exec "$@"' "$title" "$@") </dev/null >>"$log" 2>&1 &
    disown $!
    await 5 machine_exec "$name" test -s "/run/$title.pid"
}

# machine_become NAME COMMAND...: replaces the calling shell or subshell with COMMAND, running in the machine.
machine_become() {
    local name=$1 pid
    shift
    # Tests run this thousands of times: it avoids a subshell, and nsenter and env start without a locale to load.
    read -r pid 2>/dev/null <"$MACHINES_DIR/machines/$name/pid" || _machine_pid "$name" || exit
    _cgroups_enter "$name" leaf
    exec -c nsenter -t "$pid" --mount --net --pid --uts --ipc --cgroup --root --wd \
        env -i PATH=/opt/shoal/bin:/usr/sbin:/usr/bin HOME=/root LC_ALL=C.UTF-8 TERM="${TERM:-dumb}" MACHINE="$name" "$@"
}

# machine_signal NAME TITLE SIGNAL: signals a process that machine_spawn started.
# machine_spawned NAME TITLE: succeeds if that process is still running.
machine_signal() {
    # shellcheck disable=SC2016
    machine_exec "$1" bash -c 'kill -"$1" "$(<"/run/$0.pid")"' "$2" "$3" || return
    # nsenter stops itself when its child stops, and would then never reap it.
    [[ $3 != CONT ]] || kill -CONT "$(awk '/^PPid:/ { print $2 }' "/proc/$(machine_spawned_pid "$1" "$2")/status")"
    # A killed process keeps its locks and ports until it has exited.
    [[ $3 != KILL ]] || await 30 _machine_exited "$1" "$2"
}
_machine_exited() {
    # shellcheck disable=SC2016
    machine_exec "$1" bash -c '! grep -qs "^State:\s*[^Z[:space:]]" "/proc/$(<"/run/$0.pid")"/task/*/status' "$2"
}
machine_spawned() {
    # shellcheck disable=SC2016
    machine_exec "$1" bash -c 'kill -0 "$(<"/run/$0.pid")" && ! grep -q "^State:.*Z" "/proc/$(<"/run/$0.pid")/status"' "$2" 2>/dev/null
}

# machine_spawned_pid NAME TITLE: prints the host PID of a process that machine_spawn started.
machine_spawned_pid() {
    local inner pid
    inner=$(machine_exec "$1" cat "/run/$2.pid")
    for pid in $(machine_pids "$1"); do
        if grep -qsE "^NSpid:.*\s$inner\$" "/proc/$pid/status"; then
            printf '%s' "$pid"
            return 0
        fi
    done
    warn "$2 is not running on $1"
    return 1
}

# machine_agent_start NAME [FLAG...]: starts `shoal agent`, after waiting for a previous agent to exit.
machine_agent_start() {
    local name=$1
    shift
    await 10 _machine_has_no_agent "$name" || die "an agent is already running on $name"
    machine_spawn "$name" agent shoal agent --name "$name" "$@"
}

_machine_has_no_agent() { ! machine_spawned "$1" agent; }

# machine_pids NAME: prints the host PIDs of all processes on the machine, one per line.
machine_pids() {
    local path
    path=${_cgroup_roots[0]}/shoal/$MACHINES_RUN/$1
    [[ -d $path ]] || return 0
    find "$path" -name cgroup.procs -exec cat {} + 2>/dev/null | sort -nu
}

# machine_link_down NAME, machine_link_up NAME: disconnect and reconnect the machine's network. It keeps running.
machine_link_down() { printf 'link set port-%s down\n' "$1" | _switch_ip; }
machine_link_up() {
    printf 'link set port-%s up\n' "$1" | _switch_ip
    await 5 _port_forwards "$1"
}

# machines_switch_down, machines_switch_up: the switch stops and resumes forwarding. The machines keep their carriers.
machines_switch_down() { _switch_ip <<<'link set switch down'; }
machines_switch_up() { _switch_ip <<<'link set switch up'; }

# machine_freeze NAME, machine_thaw NAME: suspend and resume all of the machine's processes. Its kernel still responds.
machine_freeze() { _machine_set_frozen "$1" 1; }
machine_thaw() { _machine_set_frozen "$1" 0; }
_machine_set_frozen() {
    local root
    for root in "${_cgroup_roots[@]}"; do
        _is_v2 "$root" || continue
        echo "$2" >"$root/shoal/$MACHINES_RUN/$1/cgroup.freeze"
        return
    done
    die "freezing a machine needs a cgroup v2 hierarchy"
}

# machines_far NAME...: moves the machines to a second subnet, 10.78.0.0/24, behind a router. Their addresses change, so
# call this before starting their agents.
machines_far() {
    local name
    _switch_ip <<'IP'
link add name far type bridge forward_delay 0 mcast_snooping 0
address add 10.78.0.1/24 dev far
link set far up
IP
    nsenter -t "$(<"$MACHINES_DIR/switch.pid")" -n sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
    for name in "$@"; do
        printf 'link set port-%s master far\n' "$name" | _switch_ip
        printf 'address flush dev eth0\n' | _machine_ip "$name"
        : >"$(machine_dir "$name")/far"
        printf 'address add %s/24 dev eth0\nroute add default via 10.78.0.1\n' "$(machine_address "$name")" | _machine_ip "$name"
        await 5 _port_forwards "$name"
    done
}

# machines_part NAME...: partitions the network, so that these machines can reach only each other.
# machines_join NAME...: reconnects them to the main switch.
machines_part() {
    printf 'link add name apart type bridge forward_delay 0 mcast_snooping 0\nlink set apart up\n' | _switch_ip 2>/dev/null || true
    printf 'link set port-%s master apart\n' "$@" | _switch_ip
}
machines_join() { printf 'link set port-%s master switch\n' "$@" | _switch_ip; }

# machine_unheard FROM TO...: silently drops packets from FROM to each TO, in that direction only. The packets go to an
# unused MAC address, so the kernel needs no packet filter.
# machine_heard FROM TO...: undoes this.
machine_unheard() {
    local from=$1 to
    shift
    for to in "$@"; do
        printf 'neighbor replace %s lladdr 02:73:68:6f:00:00 nud permanent dev eth0\n' "$(machine_address "$to")"
    done | _machine_ip "$from"
}
machine_heard() {
    local from=$1 to
    shift
    for to in "$@"; do printf 'neighbor delete %s dev eth0\n' "$(machine_address "$to")"; done | _machine_ip "$from"
}
_machine_ip() { nsenter -t "$(_machine_pid "$1")" -n ip -batch -; }

# machine_power_off NAME...: simulates a power failure. The link goes down first, so that closing sockets cannot send
# resets. Killing the init process then makes the kernel kill all the others. Sets MACHINE_OFF_US to the time (now_us)
# just before the failure.
machine_power_off() {
    local name pid
    local -a pids=()
    for name in "$@"; do
        pid=$(_machine_pid "$name") || return
        _forget_namespaces "$pid" mnt net pid uts ipc cgroup
        pids+=("$pid")
    done
    MACHINE_OFF_US=$(now_us)
    printf 'link set port-%s down\n' "$@" | _switch_ip
    kill -KILL "${pids[@]}"
    for name in "$@"; do : >"$(machine_dir "$name")/pid"; done
}

# machine_power_on NAME: boots the machine again. Only its disk and address are preserved.
machine_power_on() {
    local name=$1
    ! machine_is_on "$name" || die "machine $name is already on"
    _machine_wait_gone "$name" || return 1
    _machine_spawn_init "$name" "${name#m}"
    _machine_finish_boot "$name"
}

_machine_pid() {
    local pid=''
    read -r pid 2>/dev/null <"$(machine_dir "$1")/pid" || true
    [[ -n $pid ]] || {
        warn "machine $1 is off or does not exist"
        return 1
    }
    printf '%s' "$pid"
}

_machine_wait_gone() {
    await 10 _machine_is_gone "$1" || {
        warn "processes are still running after $1 was powered off: $(machine_pids "$1" | tr '\n' ' ')"
        return 1
    }
}
_machine_is_gone() {
    [[ -z $(machine_pids "$1") ]] && _cgroups_remove "shoal/$MACHINES_RUN/$1"
}

# --- teardown ---------------------------------------------------------------------------------------------------

# machines_unmake: removes the switch and all machines, with their processes and disks. The run stays open.
machines_unmake() {
    local name pid failed=''
    _machines_snapshot
    # Kill the init processes first, and then any process that entered the run's cgroups from outside.
    for pid in "$MACHINES_DIR"/machines/*/parent "$MACHINES_DIR/switch.parent"; do
        if [[ -s $pid ]]; then _kill_first "$(<"$pid")"; fi
    done
    for name in $(machine_names); do
        for pid in $(machine_pids "$name"); do
            kill -KILL "$pid" 2>/dev/null || true
        done
        : >"$(machine_dir "$name")/pid"
    done
    for name in $(machine_names); do
        _machine_wait_gone "$name" || failed=yes
    done
    [[ -z $failed ]] || return 1
    _machines_unseal
    rm -rf --one-file-system -- "$MACHINES_DIR/machines" "$MACHINES_DIR/shared"
    rm -f -- "$MACHINES_DIR"/switch.*
    mkdir "$MACHINES_DIR/machines"
    : >"$MACHINES_DIR/namespaces" # The kernel reuses these IDs.
}

# machines_destroy: removes the run's processes, namespaces, mounts, links, cgroups and directory. Idempotent.
machines_destroy() {
    [[ -n $MACHINES_RUN && -d $MACHINES_DIR ]] || return 0
    machines_unmake
    await 5 _cgroups_remove "shoal/$MACHINES_RUN"
    _cgroups_locked _cgroups_remove_parent
    rm -rf --one-file-system -- "$MACHINES_DIR"
    machines_check_clean
}

# Files that a container marked immutable would survive rm.
_machines_unseal() { chattr -R -i -a -- "$MACHINES_DIR/machines" >/dev/null 2>&1 || true; }

# machines_check_clean: prints anything that machines_destroy left behind, and returns 1 in that case.
machines_check_clean() {
    local left
    # The kernel reaps processes and destroys namespaces asynchronously.
    await 20 _machines_nothing_left || {
        left=$(_machines_leftovers)
        warn "left behind by run $MACHINES_RUN:"
        warn "$left"
        return 1
    }
    rm -f -- "$(_machines_seen)"
    rmdir -- "$MACHINES_HOME" 2>/dev/null || true
}

_machines_nothing_left() { [[ -z $(_machines_leftovers) ]]; }

_machines_leftovers() {
    local root kind number birth stat
    for root in "${_cgroup_roots[@]}"; do
        [[ ! -d $root/shoal/$MACHINES_RUN ]] || printf 'cgroup %s\n' "$root/shoal/$MACHINES_RUN"
    done
    for number in $({ grep -ls "/shoal/$MACHINES_RUN/" /proc/[0-9]*/cgroup || true; } | cut -d/ -f3); do
        _process_lives "$number" "$(_process_birth "$number")"
    done
    { grep -F "$MACHINES_DIR/" /proc/self/mountinfo || true; } | sed 's/^/mount: /'
    if [[ -e $(_machines_seen) ]]; then
        while read -r kind number birth; do
            case $kind in
            process) _process_lives "$number" "$birth" ;;
            mount) { grep "^$number " /proc/self/mountinfo || true; } | sed 's/^/mount of a namespace: /' ;;
            esac
        done <"$(_machines_seen)"
    fi
    [[ ! -e $MACHINES_DIR ]] || printf 'directory %s\n' "$MACHINES_DIR"
    { ip -o link show 2>/dev/null | grep -E ' (port-m[0-9]+|switch)[@:]' || true; } | sed 's/^/link of the host: /'
}

# _process_lives PID BIRTH: prints a description of the process if it is still running. Zombies are ignored, because
# they hold no resources.
_process_lives() {
    local about stat
    # Avoid a subshell, because a large run has thousands of processes to check.
    read -r stat 2>/dev/null <"/proc/$1/stat" || return 0
    read -ra stat <<<"${stat##*) }"
    [[ ${stat[19]} == "$2" && ${stat[0]} != Z ]] || return 0
    about=$(sed -n 's/^\(Name\|State\|PPid\):\s*//p' "/proc/$1/status" 2>/dev/null | paste -sd ' ')
    [[ -z $about ]] || printf 'process %s: %s\n' "$1" "$about"
}

# Records what must be gone after teardown: the processes in the run's namespaces, and the mounts that pin one. The
# kernel reuses namespace IDs immediately, so searching for them later would find unrelated processes.
_machines_seen() { printf '%s/.%s.seen' "$MACHINES_HOME" "$MACHINES_RUN"; }
_machines_snapshot() {
    local pid
    {
        for pid in $(_processes_of_run); do
            printf 'process %s %s\n' "$pid" "$(_process_birth "$pid")"
        done
        { grep -F -f "$MACHINES_DIR/namespaces" /proc/self/mountinfo || true; } | sed 's/^\([0-9]*\) .*/mount \1/'
    } >>"$(_machines_seen)"
}
_processes_of_run() {
    [[ -s $MACHINES_DIR/namespaces ]] || return 0
    { find /proc/[0-9]*/ns -type l -printf '%p %l\n' 2>/dev/null | grep -F -f "$MACHINES_DIR/namespaces" || true; } |
        cut -d/ -f3 | sort -nu
}

# Records a machine's namespace IDs at every boot, one per line, such as "net:[4026532008]".
_record_namespaces() {
    local pid=$1
    shift
    readlink "${@/#//proc/$pid/ns/}" >>"$MACHINES_DIR/namespaces" || true
}

# Drops a machine's namespace IDs before it powers off, because the kernel may reuse them for another run.
_forget_namespaces() {
    local pid=$1 kind
    shift
    for kind in "$@"; do readlink "/proc/$pid/ns/$kind"; done >"$MACHINES_DIR/forgotten"
    { grep -vxF -f "$MACHINES_DIR/forgotten" "$MACHINES_DIR/namespaces" || true; } >"$MACHINES_DIR/namespaces.new"
    mv -- "$MACHINES_DIR/namespaces.new" "$MACHINES_DIR/namespaces"
}

# --- processes --------------------------------------------------------------------------------------------------

# _process_birth PID: prints the start time in clock ticks since boot, or nothing if there is no such process. The PID
# and the start time together identify a process uniquely.
_process_birth() {
    local stat
    read -r stat 2>/dev/null <"/proc/$1/stat" || return 0
    stat=${stat##*) }
    # shellcheck disable=SC2086
    set -- $stat
    printf '%s' "${20}"
}

# Searching all processes is slow in a large run, but not every kernel has CONFIG_PROC_CHILDREN.
_children_of() {
    if [[ -e /proc/thread-self/children ]]; then
        grep -so '[0-9]\+' "/proc/$1/task/$1/children" || true
    else
        { grep -lsx "PPid:.$1" /proc/[0-9]*/status || true; } | cut -d/ -f3
    fi
}

# _child_of PID: waits for the process to have a child, and prints the child's PID.
_child_of() {
    local child='' parent=$1
    local -i tries
    for ((tries = 0; tries < 200; tries++)); do
        child=$(_children_of "$parent" | awk 'NR == 1')
        [[ -z $child ]] || break
        sleep 0.01
    done
    [[ -n $child ]] || return 1
    printf '%s' "$child"
}

# _kill_first PARENT: kills the init process that PARENT (unshare) is waiting for. PARENT then exits.
_kill_first() {
    local child
    for child in $(_children_of "$1"); do
        kill -KILL "$child" 2>/dev/null || true
    done
}

# --- cgroups ----------------------------------------------------------------------------------------------------

# The mount points of all hierarchies, starting with the v1 memory hierarchy or the v2 hierarchy.
mapfile -t _cgroup_roots < <(
    awk '$3 == "cgroup" || $3 == "cgroup2" { print ($2 ~ /\/(memory|cgroup)$/ ? 0 : 1), $2 }' /proc/self/mounts |
        sort | cut -d' ' -f2
)

_is_v2() { [[ -e $1/cgroup.controllers ]]; }

# All runs share the "shoal" cgroup. The lock keeps one run from removing it while another creates a child in it.
_cgroups_locked() {
    local fd
    exec {fd}<"${_cgroup_roots[0]}"
    flock "$fd"
    "$@"
    exec {fd}<&-
}

# _cgroups_make NAME: creates shoal/<run>/<name> in every hierarchy, ready for processes and child cgroups.
_cgroups_make() {
    local root part path file
    mkdir -p "${_cgroup_roots[@]/%//shoal/$MACHINES_RUN/$1}"
    for root in "${_cgroup_roots[@]}"; do
        path=$root
        for part in shoal "$MACHINES_RUN" "$1"; do
            if _is_v2 "$path"; then
                # Enable all available controllers. Ignore failures, such as for domain controllers in a threaded
                # subtree.
                for file in $(<"$path/cgroup.controllers"); do
                    echo "+$file" >"$path/cgroup.subtree_control" 2>/dev/null || true
                done
            fi
            for file in cpuset.mems cpuset.cpus; do
                if [[ ! -e $path/cgroup.controllers && -e $path/$part/$file && -z $(<"$path/$part/$file") ]]; then
                    cat -- "$path/$file" >"$path/$part/$file"
                fi
            done
            path+=/$part
        done
        # A v2 group with processes of its own cannot delegate, so the machine's own processes live in a leaf.
        if _is_v2 "$path"; then mkdir -p "$path/system"; fi
    done
}

# _cgroups_enter NAME [leaf]: moves the calling shell into the machine's cgroup. The init process first enters the
# cgroup itself, to make it the root of its cgroup namespace, and moves to the v2 leaf later.
_cgroups_enter() {
    local root path
    for root in "${_cgroup_roots[@]}"; do
        path=$root/shoal/$MACHINES_RUN/$1
        if [[ ${2:-} == leaf ]] && _is_v2 "$path"; then path+=/system; fi
        echo "$BASHPID" >"$path/cgroup.procs"
    done
}

_cgroups_settle() {
    local root path
    for root in "${_cgroup_roots[@]}"; do
        path=$root/shoal/$MACHINES_RUN/$1
        if _is_v2 "$path"; then echo "$2" >"$path/system/cgroup.procs"; fi
    done
}

# _cgroups_remove PATH: removes the subtree from every hierarchy. Fails while a cgroup still has exiting processes.
_cgroups_remove() {
    local root
    local -a paths=()
    for root in "${_cgroup_roots[@]}"; do
        [[ ! -d $root/$1 ]] || paths+=("$root/$1")
    done
    ((${#paths[@]} == 0)) || find "${paths[@]}" -depth -type d -exec rmdir -- {} + 2>/dev/null
}

_cgroups_remove_parent() {
    local root
    for root in "${_cgroup_roots[@]}"; do
        rmdir -- "$root/shoal" 2>/dev/null || true
    done
}
