# shellcheck shell=bash
# shellcheck disable=SC2016 # Pods and machines expand the commands.
# With default settings, a disturbance of 45 s in which no process dies stops no container and loses no row. The same pods
# serve again within 3 s of its end.

_disturbed_services=(web model member db)

# _disturbed_pod COMMAND [VOLUME [CONTAINER FIELD]]: prints fields of a pod spec. /out is outside all machines.
_disturbed_pod() {
    say "terminationGracePeriodSeconds: 0,
        volumes: [{name: out, hostPath: {path: $MACHINES_DIR/shared}}, {name: data, ${2:-"emptyDir: {}"}}],
        containers: [{name: main, image: 'shoal.example/busybox:1', command: [sh, -c, '($1) & exec sleep 3131'],
          volumeMounts: [{name: out, mountPath: /out}, {name: data, mountPath: /data}], ${3:-}}]"
}

# _disturbed_server KIND NAME COMMAND [VOLUME]: runs COMMAND, and then serves the name of its node.
_disturbed_server() {
    machine_exec m1 shoal apply -f - <<YAML
{apiVersion: v1, kind: Service, metadata: {name: $2}, spec: {selector: {app: $2}, ports: [{port: 80}]}}
---
{apiVersion: apps/v1, kind: $1, metadata: {name: $2}, spec: {selector: {matchLabels: {app: $2}}, template: {metadata: {labels: {app: $2}},
  spec: {$(_disturbed_pod "$3 echo \$NODE >/data/index.html; httpd -f -h /data" "${4:-}" \
        'env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}], readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 1}')}}}}
YAML
}

# _disturbed_job METADATA [SPEC]
_disturbed_job() {
    machine_exec m1 shoal apply -f - <<<"{apiVersion: batch/v1, kind: Job, metadata: {$1},
        spec: {template: {spec: {restartPolicy: Never, $(_disturbed_pod true)}}, ${2:-}}}"
}

_disturbed_volume_can_fail_over() {
    machine_exec m1 shoal get pvc data -o json | jq -e '.status.shoal.replication | .failover == "automatic" and any(.replicas[]; .instantMs > 0)'
}

# Every workload has a pod on m3, and could move. A spare of web is Ready at once, and one of model never finishes loading.
_given_work_on_m3() {
    local name
    given_disposable_cluster
    expect_soon_equal 60 "the voters" 5 voters m1
    for name in m1 m2 m4 m5; do machine_exec "$name" shoal cordon "$name"; done
    await_replication
    machine_exec m1 shoal apply -f - <<<'{apiVersion: v1, kind: PersistentVolumeClaim,
        metadata: {name: data, annotations: {shoal.dev/replicas: "1", shoal.dev/failover: automatic}},
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}}'
    _disturbed_server Deployment web ''
    _disturbed_server Deployment model 'mkdir /out/loaded || exit;'
    _disturbed_server StatefulSet member ''
    _disturbed_server StatefulSet db 'while read -r row _ </proc/uptime; do echo $row >>/data/rows && echo $row >>/out/rows; sleep 0.5; done &' \
        'persistentVolumeClaim: {claimName: data}'
    _disturbed_job 'name: job'
    await_ready m1 5 '' 60
    machine_exec m4 shoal uncordon m4
    await_replication
    _disturbed_job 'name: gang, annotations: {shoal.dev/gang: "true"}' 'completions: 2, parallelism: 2, completionMode: Indexed'
    await_ready m1 7 '' 60
    for name in m1 m2 m5; do machine_exec "$name" shoal uncordon "$name"; done
    expect_soon 120 "the volume has a lease and a replica" _disturbed_volume_can_fail_over
    expect_equal "the nodes of the pods" "m3 m3 m3 m3 m3 m3 m4" "$(pods m1 '[.items[].spec.nodeName] | sort | join(" ")')"
}

# Prints the first process of every container, and then the pods.
_disturbed_containers() {
    local name
    for name in $(cluster_names); do say "$name: $(machine_exec "$name" pgrep -d ' ' -fx 'sleep 3131' || true)"; done
    pods m1 '.items[] | [.metadata.name, .metadata.uid, .spec.nodeName, ready, restarts] | @tsv' | sort
}

# _served_by_m3 ADDRESS...: waits for a response from m3 at each address, and prints the time of the last one.
_served_by_m3() {
    machine_exec m1 timeout 60 bash -c 'for address; do
            until [[ $(curl -sm 2 --connect-timeout 0.2 "http://$address/") == m3 ]]; do sleep 0.05; done
        done; echo "${EPOCHREALTIME/./}"' - "$@"
}

# _expect_no_harm BEGIN END: these commands begin and end the disturbance.
_expect_no_harm() {
    local name before ended_us served_us acknowledged
    local -A addresses
    _given_work_on_m3
    for name in "${_disturbed_services[@]}"; do addresses[$name]=$(service_get m1 "$name" .spec.clusterIP); done
    _served_by_m3 "${addresses[@]}" >/dev/null
    before=$(_disturbed_containers)

    eval "$1"
    sleep 45 # The duration of the disturbance.
    eval "$2"
    ended_us=$(now_us)
    served_us=$(_served_by_m3 "${addresses[@]}") || fail "the pods on m3 do not serve:"$'\n'"$(_disturbed_containers)"
    sleep 20 # A wait or a lease that began with the disturbance would end in this time.
    expect_soon_equal 30 "the containers" "$before" _disturbed_containers
    acknowledged=$(sort "$MACHINES_DIR/shared/rows")
    expect_equal "lost rows" "" "$(machine_exec m1 curl -sSf -m 10 "http://${addresses[db]}/rows" | sort | comm -13 - <(say "$acknowledged"))"
    expect_figure "the pods serve again after" $(((served_us - ended_us) / 1000)) 3000 ms
}

case_a_frozen_node_does_no_harm() { _expect_no_harm 'machine_freeze m3' 'machine_thaw m3'; }

case_a_paused_agent_does_no_harm() { _expect_no_harm 'machine_signal m3 agent STOP' 'machine_signal m3 agent CONT'; }

case_a_lost_link_does_no_harm() { _expect_no_harm 'machine_link_down m3' 'machine_link_up m3'; }

case_a_lost_switch_does_no_harm() { _expect_no_harm machines_switch_down machines_switch_up; }

case_blocked_udp_does_no_harm() {
    _expect_no_harm 'machine_exec m3 nft "table inet fault {
        chain in { type filter hook input priority 0; iifname eth0 meta l4proto udp drop; };
        chain out { type filter hook output priority 0; oifname eth0 meta l4proto udp drop; }; }"' \
        'machine_exec m3 nft delete table inet fault'
}
