# shellcheck shell=bash
# Replicas of volumes, and manual failover (docs/adr/0084). tests/release/failover covers automatic failover.
# shellcheck disable=SC2016 # Conditions are passed as strings, and messages contain backquotes.

# has_replica_since NODE MS
has_replica_since() {
    machine_exec "$1" shoal get pvc diary -o json |
        jq -e ".status.shoal.replication.replicas | any(.node == \"$1\" and .instantMs > $2)"
}

_exports_loss() {
    machine_exec "$1" curl -sS --unix-socket /run/shoal/shoal.sock http://shoal/metrics |
        grep '^shoal_volume_failover_lost_seconds{.*} [0-9]'
}

case_a_volume_fails_over_after_the_only_voter_is_lost() {
    local failed_over_ms
    discard_cluster
    machines_make 2
    cluster_start 2
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    machine_exec m1 shoal cordon m2
    apply_diary 's/, annotations: {.*}}$/}/'
    expect_soon 60 "the first pod" diary_says 1
    machine_exec m1 shoal uncordon m2
    expect_soon 20 "the warning" status_says m2 "its data has no replica on another node"
    machine_exec m2 shoal annotate pvc diary shoal.dev/replicas=1 shoal.dev/replication-interval=10s
    expect_soon 90 "the replica" has_replica_since m2 0
    expect_soon_match 20 "the metric" 'shoal_volume_replica_age_seconds\{[^}]*replica_node="m2"\} [0-9]' \
        machine_exec m1 curl -sS --unix-socket /run/shoal/shoal.sock http://shoal/metrics

    machine_exec m2 shoal cordon m2 # The vote has nowhere to go.
    expect_fail 0 machine_exec m2 shoal drain --yes m1
    expect_match "the drain" "no other node can take the vote of m1.*node/m1 drained" "$output"
    expect_equal "the replica is complete" true \
        "$(machine_exec m2 shoal get pvc diary -o json | jq '.status.shoal.replication.replicas[0].complete')"
    machine_power_off m1
    machine_exec m2 shoal uncordon m2
    expect_soon 60 "the advice" status_says m2 "shoal node remove m1\` promotes"
    expect_fail 1 machine_exec m2 shoal volume failover diary --yes
    expect_match "the failover's advice" "shoal node remove m1" "$output"
    expect_fail 1 machine_exec m2 shoal delete node m1
    expect_match "the deletion's advice" "shoal node remove m1" "$output"
    expect_fail 1 machine_exec m2 shoal node remove m1 --yes </dev/null
    expect_match "the summary" "takes over the vote.*replica on m2.*two writers.*--node-is-off" "$output"
    machine_exec m2 shoal node remove m1 --node-is-off
    expect_soon 60 "the pod has its data" diary_says 2 m2
    expect_soon_match 20 "the Event" "FailedOver .*replica on m2" machine_exec m2 shoal get events
    expect_soon 20 "the note" status_says m2 "may be lost, for up to"
    expect_soon 20 "the metric" _exports_loss m2

    failed_over_ms=$(date +%s%3N)
    machine_power_on m1
    cluster_agent_start m1
    # It was its own majority, so it must catch up before it trusts its binding.
    expect_soon 60 "the uncordon" machine_exec m1 shoal uncordon m1
    expect_soon 90 "the old node has the replica" has_replica_since m1 "$failed_over_ms"
    expect_soon 20 "it lost nothing, so it keeps no other copy" has_no_orphans
    discard_cluster
}

_replica_is_complete() {
    machine_exec m1 shoal get pvc diary -o json | jq -e '.status.shoal.replication.replicas[0].complete'
}

case_a_drain_replicates_data_that_was_adopted_while_no_pod_ran() {
    local volumes started_ms adopted_ms
    discard_cluster
    machines_make 2
    cluster_start 2
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    machine_exec m1 shoal cordon m2
    apply_diary 's|replicas: "0"|replicas: "1", shoal.dev/replication-interval: 1h|'
    expect_soon 60 "the first pod" diary_says 1
    machine_exec m1 shoal uncordon m2
    machine_exec m1 shoal scale deployment/diary --replicas 0
    volumes=$(data_of m1)/volumes
    cp -a -- "$volumes/$(diary_volume)" "$volumes/other"
    machine_signal m1 agent KILL
    started_ms=$(date +%s%3N)
    cluster_agent_start m1 # It reviews its volumes at once.
    expect_soon 60 "the copy is orphaned" volume_is m1 other Orphaned
    expect_soon 90 "a new replica" has_replica_since m2 "$started_ms"
    expect_soon 60 "it is complete" _replica_is_complete

    adopted_ms=$(date +%s%3N)
    machine_exec m1 shoal volume adopt other diary --replace
    machine_exec m1 shoal drain --yes m1
    expect_equal "the replica is from after the adoption" true "$(has_replica_since m2 "$adopted_ms")"
    discard_cluster
}

case_a_shortened_failover_delay_is_shown_and_applied() {
    discard_cluster
    machines_make 3
    cluster_start 3
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    expect_soon_match 60 "three voters" '2 of 3 must' machine_exec m1 shoal lease list
    machine_exec m1 shoal cordon m2
    machine_exec m1 shoal cordon m3
    apply_diary 's|replicas: "0"|replicas: "1", shoal.dev/failover: automatic, shoal.dev/failover-seconds: "500"|'
    expect_soon 60 "the first pod" diary_says 1
    machine_exec m1 shoal uncordon m2
    expect_soon 90 "the replica" has_replica_since m2 0
    machine_exec m1 shoal annotate --overwrite pvc diary shoal.dev/failover-seconds=20
    sleep 10 # Nothing shows that the voters have recorded the shorter lease.
    machine_signal m1 agent STOP
    expect_soon_match 15 "the wait" 'automatically in [0-9]{1,2} s' machine_exec m2 shoal why deployment/diary
    expect_soon 60 "the pod has its data" diary_says 2 m2
    expect_equal "the processes of the old pod" '' "$(container_pids m1)"
    discard_cluster
}

_diary_replicated_from_m1_to_m2() {
    discard_cluster
    machines_make "$1"
    cluster_start "$1"
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    (($1 == 2)) || machine_exec m1 shoal cordon m3
    apply_diary 's|replicas: "0"|&, volume.kubernetes.io/selected-node: m1|'
    expect_soon 60 "the first pod" diary_says 1
    machine_exec m1 shoal annotate --overwrite pvc diary shoal.dev/replicas=1 # An earlier replica could lack the first line.
    expect_soon 90 "the replica" has_replica_since m2 0
    machine_exec m1 shoal exec deployment/diary -- sh -c 'echo late >/data/late; sync' </dev/null
}

case_two_of_three_nodes_are_removed_and_the_lost_writes_are_exported() {
    local volume name
    _diary_replicated_from_m1_to_m2 3
    volume=$(diary_volume)
    expect_soon_match 60 "three voters" '2 of 3 must' machine_exec m1 shoal lease list
    machine_power_off m1
    machine_power_off m3
    expect_soon_match 30 "the advice" 'take over with `shoal node remove (m1 m3|m3 m1)`' machine_exec m2 shoal status
    expect_soon 30 "both are dead" eval '[[ $(members_not_dead m2) == 1 ]]'
    expect_fail 1 machine_exec m2 shoal node remove m1 --node-is-off
    expect_match "the other name" 'shoal node remove (m1 m3|m3 m1)' "$output"
    machine_exec m2 shoal node remove m1 m3 --node-is-off
    expect_soon 60 "the pod on the replica" diary_says 2 m2

    for name in m1 m3; do
        machine_power_on "$name"
        cluster_agent_start "$name"
    done
    cluster_await_members m2 3
    expect_soon_match 60 "the note" 'Notes.*node m1: 1 orphaned volume keeps' machine_exec m2 shoal status
    await 60 machine_exec m2 shoal status --check || fail "$(machine_exec m2 shoal status)"
    expect_equal "the lost write" late "$(machine_exec m2 shoal volume export "$volume" | tar -xO data/late)"
    machine_exec m2 shoal volume delete "$volume"
    expect_soon 60 "the note ends" eval '! status_says m2 "orphaned volume keeps"'
    discard_cluster
}

case_a_reinstalled_voter_keeps_its_volume_when_its_old_identity_is_removed() {
    _diary_replicated_from_m1_to_m2 2
    machine_power_off m1
    rm -- "$(data_of m1)/state.mdb"
    machine_power_on m1
    cluster_share_token m2
    machine_agent_start m1 --join "$(machine_address m2)" --token-file /etc/shoal/token
    cluster_await_agent m1
    expect_soon_match 30 "the advice" 'take over with `shoal node remove m1`' machine_exec m1 shoal status
    expect_match "the summary" "m1 still has its data" "$(machine_exec m1 shoal node remove m1 --node-is-off)"
    expect_soon_equal 60 "the last write" late machine_exec m1 shoal exec deployment/diary -- cat /data/late
    discard_cluster
}
