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
