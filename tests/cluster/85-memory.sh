# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# A node that is low on memory reports it, and evicts pods. tests/release/memory-pressure exhausts a whole machine.

# _holder NAME MEGABYTES PRIORITY_CLASS RESOURCES: prints a pod whose dd blocks on the pipe while it holds its buffer.
# Without fullblock, a signal would end the read early, and the buffer would stay partly unused.
_holder() {
    cat <<YAML
---
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  priorityClassName: '$3'
  terminationGracePeriodSeconds: 0
  containers:
    - {name: main, image: 'shoal.example/busybox:1', command: [sh, -c, 'dd if=/dev/zero bs=$2M iflag=fullblock | sleep 1000'], resources: {$4}}
YAML
}
_holders() { machine_exec m6 shoal get pods -o json | jq -r '[.items[] | "\(.metadata.name)=\(.status.phase)"] | sort | join(" ")'; }
_memory_pressure() {
    machine_exec m6 shoal get node m6 -o json |
        jq -r '[(.status.conditions[] | select(.type == "MemoryPressure") | .status), .spec.taints[]?.key] | join(" ")'
}

# In this case m6 is a single-node cluster.
case_low_memory_evicts_by_request_and_priority() {
    given_cluster
    machine_agent_start m6
    cluster_await_agent m6
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar" m6
    {
        echo '{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 100}'
        _holder important 50 high ''
        _holder modest 50 '' 'requests: {memory: 80Mi}'
        _holder victim 40 '' ''
    } | machine_exec m6 shoal apply -f -
    expect_soon 20 "the pods run" eval '[[ $(_holders) == "important=Running modest=Running victim=Running" ]]'
    expect_equal "the condition" False "$(_memory_pressure)"
    # This leaves about 80 MiB available with the victim, and 120 MiB without it.
    machine_exec m6 sh -c 'cd /sys/fs/cgroup; [ -d memory ] && file=memory/shoal/pods/memory.limit_in_bytes || file=shoal/pods/memory.max
        echo 230M >$file'
    expect_soon 20 "a pod is evicted" eval '[[ $(_holders) == *Failed* ]]'
    expect_match "why" 'low on resource: memory' "$(machine_exec m6 shoal get pod victim -o 'jsonpath={.status.message}')"
    expect_match "status" 'node m6: memory ran low' "$(machine_exec m6 shoal status)"
    machine_exec m6 shoal label node m6 a=b
    expect_equal "the condition and the taint" "True node.kubernetes.io/memory-pressure" "$(_memory_pressure)"
    { _holder best-effort 1 '' '' && _holder burstable 1 '' 'requests: {cpu: 1m}'; } | machine_exec m6 shoal apply -f -
    expect_soon 20 "only the pod with a request starts" \
        eval '[[ $(_holders) == "best-effort=Pending burstable=Running important=Running modest=Running victim=Failed" ]]'
    machine_exec m6 shoal delete pod best-effort burstable important modest victim
    expect_soon 10 "the pods are gone" eval '[[ $(pods_count m6) == 0 ]]'
    machine_signal m6 agent TERM
    expect_soon 10 "the agent has exited" eval '! machine_spawned m6 agent'
    reset_spare
    then_clean
}

_api_of() { machine_exec "$1" curl -sSf --unix-socket /run/shoal/shoal.sock "http://shoal/api/v1/namespaces/default/$2" "${@:3}"; }
_api_of_m6() { _api_of m6 "$@"; }
_process_of_m6() { cat "/proc/$(machine_spawned_pid m6 agent)/$1"; }
_agent_of_m6_is_small() { _process_of_m6 status | awk '/^RssAnon/ { small = $2 < 48000 } END { exit !small }'; }
_damage_object() { # MACHINE NAME
    local offset
    for offset in $(machine_exec "$1" grep -abo "${2}0000" /var/lib/shoal/state.mdb | cut -d: -f1); do
        printf x | machine_exec "$1" dd of=/var/lib/shoal/state.mdb bs=1 seek="$offset" conv=notrunc status=none
    done
}
# _large_object KIND NAME: prints an object of 800 KB whose data begins with its name, which has four characters.
_large_object() { printf '{"apiVersion":"v1","kind":"%s","metadata":{"name":"%s"},"data":{"k":"%s%0800000d"}}' "$1" "$2" "$2" 0; }

case_large_objects_stay_on_disk_and_are_verified() {
    local name
    given_cluster
    machine_agent_start m6
    cluster_await_agent m6
    for name in c{100..169}; do
        _large_object ConfigMap "$name" | _api_of_m6 configmaps -H 'Content-Type: application/json' -d @- -o /dev/null
    done
    _large_object Secret last | _api_of_m6 secrets -H 'Content-Type: application/json' -d @- -o /dev/null
    machine_exec m6 shoal key rotate
    expect_soon 20 "the objects have left the heap" _agent_of_m6_is_small
    machine_signal m6 agent KILL
    machine_agent_start m6
    cluster_await_agent m6
    expect_soon 20 "the objects stay out of the heap" _agent_of_m6_is_small
    expect_equal "the Secret" last0000 "$(_api_of_m6 secrets/last | jq -r '.data.k[:8]')"

    expect_equal "the ConfigMap" c1680000 "$(_api_of_m6 configmaps/c168 | jq -r '.data.k[:8]')"
    _damage_object m6 c169
    expect_fail 52 _api_of_m6 configmaps/c169 -o /dev/null
    expect_match "the log" 'damaged at configmaps/default/c169' "$(cat -- "$(machine_log m6 agent)")"
    expect_soon_match 20 "the report" 'no other node has what it lost.*configmaps/default/c169' eval 'machine_exec m6 shoal status | tr -s "\n " " "'
    expect_fail 22 _api_of_m6 configmaps/c169
    expect_equal "the intact ConfigMap" c1680000 "$(_api_of_m6 configmaps/c168 | jq -r '.data.k[:8]')"
    reset_spare
}

_pod_of_m3() {
    machine_exec m3 shoal get node m3 -o 'jsonpath={.metadata.uid}'
    machine_exec m3 shoal exec kept -- cut -d ' ' -f 22 /proc/1/stat # When its process started.
}

case_damaged_large_objects_are_replaced_from_peers() {
    local name before
    given_disposable_cluster
    _holder kept 1 '' '' | sed 's/^spec:/&\n  nodeName: m3/' | machine_exec m1 shoal apply -f -
    for name in c{100..109}; do
        _large_object ConfigMap "$name" | _api_of m3 configmaps -H 'Content-Type: application/json' -d @- -o /dev/null
    done
    expect_soon 20 "the pod runs" _pod_of_m3
    before=$(_pod_of_m3)
    expect_soon 20 "all agree" digests_agree
    for name in c107 c108 c109; do _damage_object m3 "$name"; done
    expect_soon 30 "the background pass restarts the agent" machine_exec m3 test -e /var/lib/shoal/state.mdb.before-repair
    machine_signal m3 agent KILL
    machine_exec m1 shoal delete configmap c107
    machine_exec m1 shoal label configmap c108 a=b
    cluster_agent_start m3
    expect_soon 20 "all agree again" digests_agree
    machine_signal m3 agent KILL
    cluster_agent_start m3
    expect_equal "the repairs" 1 "$(machine_exec m3 grep -c '^state.mdb was damaged' /var/lib/shoal/damage-report)"
    expect_fail 22 _api_of m3 configmaps/c107
    expect_equal "the changed object" c108b "$(_api_of m3 configmaps/c108 | jq -r '.data.k[:4] + .metadata.labels.a')"
    expect_equal "the unchanged object" c109 "$(_api_of m3 configmaps/c109 | jq -r '.data.k[:4]')"
    expect_equal "the node and its pod" "$before" "$(_pod_of_m3)"
}
