# shellcheck shell=bash
# Starts and queries a cluster of agents on the machines of machines.sh.
# VIA is the machine whose agent receives the request.

CLUSTER_SIZE=0
CLUSTER_FLAGS=()

# cluster_start N [FLAG...]: starts an agent with FLAGs on m1..mN. m1 creates the cluster, and the others join it.
cluster_start() {
    local name
    CLUSTER_SIZE=$1
    shift
    CLUSTER_FLAGS=("$@")
    cluster_agent_spawn m1
    cluster_await_agent m1
    cluster_share_token m1
    for name in $(cluster_names | tail -n +2); do
        cluster_agent_spawn "$name"
    done
    for name in $(cluster_names); do
        cluster_await_agent "$name"
    done
    cluster_await_members m1 "$CLUSTER_SIZE"
}

cluster_names() { seq -f m%g "$CLUSTER_SIZE"; } # One write, so a reader that stops early causes no SIGPIPE.

# cluster_agent_start NAME: starts the agent with its original flags, as a service manager would after a reboot.
# cluster_agent_spawn does the same, but does not wait for the agent to respond.
cluster_agent_start() {
    cluster_agent_spawn "$1"
    cluster_await_agent "$1"
}
cluster_agent_spawn() {
    local -a join=()
    [[ $1 == m1 ]] || join=(--join "$(machine_address m1)" --token-file /etc/shoal/token)
    machine_agent_start "$1" "${join[@]}" "${CLUSTER_FLAGS[@]}"
}

cluster_await_agent() {
    await 10 machine_exec "$1" shoal status || {
        warn "the agent on $1 is not responding; its log:"
        tail -n 20 -- "$(machine_log "$1")" >&2
        return 1
    }
}

# cluster_share_token VIA: copies the join token to a file on every machine that only root can read.
cluster_share_token() {
    local name
    (umask 077 && machine_exec "$1" shoal token >"$MACHINES_DIR/token")
    for name in $(machine_names); do
        install -m 600 "$MACHINES_DIR/token" "$(machine_dir "$name")/disk/etc-shoal/token"
    done
}

# cluster_load_image FILE [NAME...]: loads the image on these machines in parallel (default: the whole cluster).
cluster_load_image() {
    local file=$MACHINES_DIR/shared/${1##*/} name
    local -a pids=() names=("${@:2}")
    cp -- "$1" "$file"
    [[ ${#names[@]} -gt 0 ]] || mapfile -t names < <(cluster_names)
    for name in "${names[@]}"; do
        machine_exec "$name" shoal image load "$file" >>"$(machine_log "$name" image)" 2>&1 &
        pids+=($!)
    done
    for name in "${pids[@]}"; do wait "$name"; done
}

# offline_example FILE: prints a file of examples/, with the tests' own busybox in place of the public image.
offline_example() { sed 's|busybox:1|shoal.example/&|' "$SHOAL_ROOT/examples/$1"; }

# tolerate_silence SECONDS: prints the field of a pod spec that replaces the default wait for a silent node. It is valid
# in both YAML and JSON.
tolerate_silence() {
    printf '"tolerations": [{"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": %d}]' "$1"
}

# impatient_web: prints examples/web.yaml with pods that even a minority of the nodes replaces at once.
impatient_web() { sed "s|^      containers:|      $(tolerate_silence 0)\n&|" "$SHOAL_ROOT/examples/web.yaml"; }

# _count_lines REGEX COMMAND...: prints how many lines of its output match, or nothing if it fails. Helpers that are polled
# avoid jq 1.6, which takes 60 ms to start.
_count_lines() {
    local lines
    lines=$("${@:2}") || return
    grep -cE -- "$1" <<<"$lines" || true
}

# members_alive VIA: prints the number of live members.
# cluster_await_members VIA COUNT: waits until that number is COUNT.
members_alive() { _count_lines '"state": "alive"' machine_exec "$1" shoal gossip status -o json; }
cluster_await_members() {
    await 20 _members_are "$1" "$2" || {
        warn "$1 does not see $2 members:"
        machine_exec "$1" shoal gossip status >&2 || true
        return 1
    }
}
_members_are() { [[ $(members_alive "$1") == "$2" ]]; }

# members_not_dead VIA: also counts suspects. On a busy host, any member can be one for a moment.
members_not_dead() {
    machine_exec "$1" shoal gossip status -o json | jq '[.members[] | select(.state == "alive" or .state == "suspect")] | length'
}

# pods VIA [JQ_FILTER]: prints the pod list as JSON, or the result of applying the filter to it.
pods() { machine_exec "$1" shoal get pods -o json | jq -r "$pods_jq ${2:-.}"; }
# shellcheck disable=SC2016
pods_jq='
    def ready: any(.status.conditions[]?; .type == "Ready" and .status == "True") and .metadata.deletionTimestamp == null;
    def restarts: [.status.containerStatuses[]?.restartCount] | add // 0;
    def image: .spec.containers[0].image;'

# pods_ready VIA [NOT_ON]: prints the number of Ready pods, excluding those on the node NOT_ON.
# pods_table VIA: prints "name node ip restarts image" for each pod.
pods_ready() { pods "$1" "[.items[] | select(ready and .spec.nodeName != \"${2:-}\")] | length"; }
pods_table() { pods "$1" '.items | sort_by(.metadata.name)[] | [.metadata.name, .spec.nodeName, .status.podIP, restarts, image] | @tsv'; }
pods_count() { _count_lines , _pod_states "$1"; }

# _pod_states VIA: prints "node,deletion time,Ready" for each pod.
_pod_states() {
    machine_exec "$1" shoal get pods -o \
        'jsonpath={range .items[*]}{.spec.nodeName},{.metadata.deletionTimestamp},{.status.conditions[?(@.type=="Ready")].status}{"\n"}{end}'
}

# await_ready VIA COUNT [NOT_ON [SECONDS]]: waits until exactly COUNT pods are scheduled and all of them are Ready.
await_ready() {
    await "${4:-30}" _ready_is "$1" "$2" "${3:-}" || {
        warn "$(pods_ready "$1" "${3:-}") pods are Ready, expected $2:"
        machine_exec "$1" shoal get pods -o wide >&2 || true
        return 1
    }
}
_ready_is() {
    local states state
    local -i count=0
    states=$(_pod_states "$1") || return
    for state in $states; do
        [[ $state != ,* && $state != "$3",* ]] || continue
        [[ $state == *,,True ]] || return 1
        count+=1
    done
    ((count == $2))
}

# await_spread VIA COUNT: like await_ready, but also waits until the pods of one workload are spread evenly over all nodes.
# Until then, Shoal may still move some of them.
await_spread() { await_ready "$1" "$2" && await 60 _spread_is "$1" "$2"; }
_spread_is() {
    [[ $(pods "$1" "(.items | length) == $2 and all(.items[]; ready) and (.items | group_by(.spec.nodeName) | map(length)
        | max == ($2 / $CLUSTER_SIZE | ceil))") == true ]]
}

# await_no_pods VIA: waits until no pod is listed and no machine has a container process.
await_no_pods() {
    await 30 _no_pods "$1" || {
        warn "pods or their processes remain:"
        machine_exec "$1" shoal get pods -o wide >&2 || true
        return 1
    }
}
_no_pods() {
    local name
    [[ $(pods_count "$1") == 0 ]] || return 1
    for name in $(machine_names); do
        [[ -z $(container_pids "$name") ]] || return 1
    done
}

# page NODE ADDRESS: prints the page that the pod at ADDRESS serves. Retries, because the server may not be listening
# yet.
page() {
    await 10 machine_exec "$1" curl -sSf -m 5 "http://$2:8080/" </dev/null || {
        warn "no page from $2 on $1"
        return 1
    }
    machine_exec "$1" curl -sSf -m 5 "http://$2:8080/" </dev/null
}

# load_begin NAME [--keep] [--patience SECONDS] RATE URL...: starts sending requests from NAME with requests.py.
# load_end NAME: stops sending, and prints the last failures and "N requests, M failed".
load_begin() {
    # Each machine has its own copy, because another's generator may be about to read the file.
    local script=$MACHINES_DIR/shared/requests-$1.py
    cp -- "$SHOAL_ROOT/scripts/lib/requests.py" "$script"
    : >"$(machine_log "$1" load)"
    machine_spawn "$1" load python3 "$script" "${@:2}"
    # Until it catches SIGTERM (0x4000 in this mask), it has sent nothing, and would die without a report.
    # shellcheck disable=SC2016
    await 30 machine_exec "$1" sh -c 'grep "^SigCgt:.*[4-7c-f]...$" "/proc/$(cat /run/load.pid)/status"'
}
load_end() {
    machine_signal "$1" load TERM
    await 30 grep -q 'requests,' "$(machine_log "$1" load)" || warn "the load generator on $1 did not stop"
    tail -n 10 -- "$(machine_log "$1" load)"
}

# container_pids NAME: prints the host PID and start time of every container process on the machine. These are the
# processes whose PID namespace differs from the machine's.
container_pids() {
    local name=$1 own pid
    machine_is_on "$name" || return 0
    own=/proc/$(_machine_pid "$name")/ns/pid
    for pid in $(machine_pids "$name"); do
        [[ ! /proc/$pid/ns/pid -ef $own ]] || continue
        # Skip the nsenter process of machine_exec, which stays in the host's PID namespace.
        [[ ! /proc/$pid/ns/pid -ef /proc/self/ns/pid ]] || continue
        [[ -e /proc/$pid/ns/pid ]] || continue # A process that has just exited matches no namespace.
        printf '%s %s\n' "$pid" "$(_process_birth "$pid")"
    done
}
