# shellcheck shell=bash
# Nodes that are absent: temporary nodes, restarts of the others meanwhile, and the confirmation that a node is off.

_absent_status() { machine_exec m1 shoal status 2>&1 || true; }
_absent_node_of() { pods m1 ".items[] | select(.metadata.name == \"$1\" and ready).spec.nodeName"; }

# _absent_statefulset NAME SECONDS [POD_FIELD]: a pod with a lease of that length.
_absent_statefulset() {
    machine_exec m1 shoal apply -f - <<<"{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: $1}, spec: {selector: {matchLabels: {app: $1}},
        template: {metadata: {labels: {app: $1}}, spec: {terminationGracePeriodSeconds: 0, $(tolerate_silence "$2"), ${3:+$3,}
        containers: [{name: main, image: 'shoal.example/busybox:1', command: [sleep, '9999']}]}}}}"
}

_absent_cluster() {
    discard_cluster
    machines_make 3
    cluster_start 3
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    expect_soon_equal 60 "the voters" 3 voters m1
}

case_the_server_outlives_its_temporary_nodes() {
    local name before
    _absent_cluster
    for name in m2 m3; do
        machine_signal "$name" agent TERM
        machine_agent_start "$name" --temporary
        cluster_await_agent "$name"
    done
    # m3 may become the only voter before its setting takes effect, and is then permanent until it has handed over.
    expect_soon_match 60 "the settings" 'TEMPORARY.*m1 .* no.*m2 .* yes.*m3 .* yes' _absent_status
    expect_soon_equal 60 "the voters" 1 voters m1
    _absent_statefulset db 15 'nodeSelector: {kubernetes.io/hostname: m1}'
    await_ready m1 1
    before=$(pods_table m1)
    machine_power_off m2 m3
    cluster_await_members m1 1
    machine_signal m1 agent TERM
    cluster_agent_start m1
    expect_match "the warning" "one disk" \
        "$(machine_exec m1 shoal apply --ack majority -f - <<<'{apiVersion: v1, kind: ConfigMap, metadata: {name: alone}}' 2>&1)"
    sleep 15 # The length of the lease.
    expect_equal "the pods" "$before" "$(pods_table m1)"
    machine_exec m1 shoal status --check
    expect_match "the status" 'TEMPORARY.*m1 .* no.*m2 .* yes' "$(_absent_status)"
    discard_cluster
}

_write_note() { machine_exec "$1" shoal exec deployment/diary -- sh -c "echo $1 >/data/note; sync" </dev/null; }

# Prints the note in the PVC's volume and in the orphaned one, in sorted order.
_both_notes() {
    {
        machine_exec m2 shoal exec deployment/diary -- cat /data/note </dev/null
        machine_exec m2 shoal volume export "$1" | tar -xO data/note
    } | sort | xargs
}

# The only permanent node cannot tell a takeover from the absence of its temporary nodes (docs/adr/0327).
case_a_server_that_missed_a_takeover_keeps_its_writes() {
    local volume
    _diary_replicated_from_m1_to_m2 2
    volume=$(diary_volume)
    machine_signal m2 agent TERM
    machine_agent_start m2 --temporary
    cluster_await_agent m2
    expect_soon_match 60 "the setting" 'TEMPORARY.*m1 .* no.*m2 .* yes' _absent_status
    machine_power_off m1
    expect_soon_match 30 "the advice" 'shoal node remove m1' machine_exec m2 shoal status
    expect_soon_equal 30 "the members that are not dead" 1 members_not_dead m2
    expect_match "the warning" "You must keep m1 off" "$(machine_exec m2 shoal node remove m1 --node-is-off)"
    expect_soon 60 "the write on the new voter" _write_note m2

    machine_power_on m1
    machines_part m1
    cluster_agent_start m1
    expect_soon 90 "the write on the old voter" _write_note m1
    machines_join m1
    expect_soon_match 90 "the note" 'node m[12]: 1 orphaned volume keeps' machine_exec m2 shoal status
    expect_soon_equal 60 "the writes of both sides" "m1 m2" _both_notes "$volume"
    expect_soon_equal 30 "the pods" 1 pods m2 '[.items[] | select(ready)] | length'
    discard_cluster
}

_not_checked() {
    machine_exec m1 curl -s --unix-socket /run/shoal/shoal.sock 'http://shoal/shoal/v1/heard?node=m3' | jq -c .notChecked
}

case_only_a_true_confirmation_ends_the_lease_of_a_node() {
    _absent_cluster
    machine_exec m1 shoal cordon m1
    machine_exec m1 shoal cordon m2
    _absent_statefulset db 300
    expect_soon_equal 30 "the pod's node" m3 _absent_node_of db-0
    machine_exec m1 shoal uncordon m2
    expect_fail 1 machine_exec m1 shoal node remove m3 --node-is-off
    expect_soon_equal 10 "the nodes that were not queried" '[]' _not_checked
    # Now m3 receives nothing, and only m2 hears it.
    machine_unheard m1 m3
    machine_unheard m2 m3
    machine_unheard m3 m1
    expect_soon_match 30 "the status" "node m3: dead" _absent_status
    expect_fail 1 machine_exec m1 shoal node remove m3 --node-is-off
    expect_match "the error" "m2 still receives packets" "$output"
    machine_power_off m3
    expect_match "with --yes" "db-0 cannot start on another node until its lease expires" "$(machine_exec m1 shoal node remove m3 --yes)"
    sleep 8 # A confirmation would have ended the lease by now.
    expect_equal "the pod's node" "" "$(_absent_node_of db-0)"
    expect_match "with --node-is-off" "lease of pods/default/db-0 has ended" "$(machine_exec m1 shoal node remove m3 --node-is-off)"
    expect_soon_equal 30 "the pod's node" m2 _absent_node_of db-0
    discard_cluster
}
