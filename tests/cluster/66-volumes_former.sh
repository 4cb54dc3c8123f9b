# shellcheck shell=bash
# What failovers and moves leave behind: its space, its time and reason, and when it is deleted (docs/adr/0061).
# shellcheck disable=SC2016 # Conditions are passed as strings.

_orphans() { machine_exec m2 shoal volume list -A -o json | jq -r "[.orphans[] | $1] | join(\" \")"; } # FILTER
_orphans_are_small() { [[ $(_orphans '.usedBytes < 20 * 1048576') == true ]]; }
_in_diary() { machine_exec m2 shoal exec deployment/diary -- sh -c "$1" </dev/null; }

# _given_replicated_diary [SED]: the PVC is on m1, and its replica on m2. No refresh is due for an hour.
_given_replicated_diary() {
    discard_cluster
    machines_make 2
    cluster_start 2
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    apply_diary "s|replicas: \"0\"|&, volume.kubernetes.io/selected-node: m1, shoal.dev/replication-interval: 1h|; ${1:-}"
    expect_soon 60 "the first pod" diary_says 1
    machine_exec m1 shoal annotate --overwrite pvc diary shoal.dev/replicas=1
    expect_soon 90 "the replica" has_replica_since m2 0
}

_fail_over_to_m2() {
    machine_power_off m1
    expect_soon 60 "the failover" machine_exec m2 shoal node remove m1 --node-is-off
    expect_soon 60 "the pod on the replica" diary_says 2 m2
}

_bring_back_m1() {
    local -r returned_ms=$(date +%s%3N)
    machine_power_on m1
    cluster_agent_start m1
    expect_soon 90 "the old node has the replica" has_replica_since m1 "$returned_ms"
}

_restart_m1() {
    machine_signal m1 agent KILL
    await 10 _machine_has_no_agent m1
    cluster_agent_start m1
}

case_an_orphan_gives_up_its_reservation_and_gets_it_back_when_it_is_adopted() {
    local volume before since
    _given_replicated_diary 's|selected-node: m1|&, shoal.dev/filesystem: dedicated|; s|10Mi|200Mi|'
    volume=$(diary_volume)
    _in_diary 'echo late >/data/late; sync -f /data'
    before=$(date -u +%FT%TZ)
    _fail_over_to_m2
    _bring_back_m1
    expect_soon 60 "the orphan takes only what it holds" _orphans_are_small
    expect_match "the reason" "failed over" "$(_orphans .reason)"
    since=$(_orphans .unusedSince)
    [[ ! $since < $before ]] || fail "the orphan is from $since, but the failover was after $before"
    expect_match "the table" "$volume +m1 .* Orphaned +$since +diary" "$(machine_exec m2 shoal volume list)"

    _restart_m1
    expect_soon_equal 30 "the time after a restart" "$since" _orphans .unusedSince
    sleep 2 # The agent passes over the file systems every second.
    _orphans_are_small || fail "the restart has reserved the space again"
    expect_equal "the lost write" late "$(machine_exec m2 shoal volume export "$volume" | tar -xO data/late)"

    machine_exec m2 shoal volume adopt "$volume" rescued
    expect_soon 30 "the whole reservation" eval '[[ $(machine_exec m1 sh -c "du -m /var/lib/shoal/volumes/.filesystems/*/btrfs.img" | grep -c "^70[67]") == 2 ]]'
    expect_equal "the adopted files" late "$(machine_exec m1 sh -c 'cat /var/lib/shoal/volumes/pvc-*/data/late')"
    discard_cluster
}

case_an_orphan_stays_small_when_its_pvc_fails_back_to_its_node() {
    _given_replicated_diary 's|selected-node: m1|&, shoal.dev/filesystem: dedicated|; s|10Mi|200Mi|'
    _in_diary 'echo late >/data/late; sync -f /data'
    _fail_over_to_m2
    _bring_back_m1
    expect_soon 60 "the orphan takes only what it holds" _orphans_are_small
    machine_power_off m2
    expect_soon 60 "the second failover" machine_exec m1 shoal node remove m2 --node-is-off
    expect_soon 60 "the pod on the replica" diary_says 3
    machine_power_on m2
    cluster_agent_start m2
    expect_soon_match 90 "both orphans" '^(m1 m2|m2 m1)$' _orphans .node
    expect_soon_equal 60 "their sizes" "true true" _orphans '.usedBytes < 20 * 1048576'
    expect_equal "their times" 2 "$(_orphans .unusedSince | xargs -n 1 | sort -u | wc -l)"
    expect_equal "the first lost write" late "$(machine_exec m2 shoal volume export "$(diary_volume)-old-1" | tar -xO data/late)"
    discard_cluster
}

# A snapshot keeps the former volume from becoming the replica, as learning of the failover too late would.
_given_former_volume_beside_a_replica() {
    _given_replicated_diary
    former=$(data_of m1)/volumes/$(diary_volume)
    mkdir -p -- "$former/snapshots/repository/snapshots/1"
    _fail_over_to_m2
    _bring_back_m1
    expect_soon_equal 30 "the former volume" m1 _orphans .node
}

case_a_former_volume_is_deleted_only_if_it_equals_the_promoted_replica() {
    local former
    _given_former_volume_beside_a_replica
    # A write that only the contents of the file show.
    cp -a -- "$former/data/diary" "$former/original"
    printf S | dd of="$former/data/diary" conv=notrunc status=none
    touch -r "$former/original" "$former/data/diary"
    rm -r -- "$former/snapshots"
    _restart_m1
    expect_soon 30 "the comparison" grep -q '"differs":true' "$former/about"
    expect_equal "the volume is kept" Start "$(<"$former/data/diary")"

    cp --preserve=timestamps -- "$former/original" "$former/data/diary"
    sed -i 's/"differs":true/"differs":false/' "$former/about"
    _restart_m1
    expect_soon 30 "the equal volume is in the trash" in_trash 1
    expect_soon 30 "no orphan" has_no_orphans
    discard_cluster
}

# A sender that cannot store an index, as on a full disk, streams the whole volume.
_move_diary_without_delta() { # FROM TO
    machine_exec "$1" sh -c 'cd /var/lib/shoal/volumes/pvc-* && rm -rf indexes && touch indexes'
    expect_match "the move" "cannot be copied while its pods run" "$(machine_exec m1 shoal volume move diary "$2" 2>&1)"
}

case_a_streamed_move_keeps_the_replica_only_if_it_has_other_data() {
    local moved_ms
    _given_replicated_diary
    moved_ms=$(date +%s%3N)
    _move_diary_without_delta m1 m2
    expect_soon 60 "the pod has its data" diary_says 2
    expect_soon 90 "the new replica" has_replica_since m1 "$moved_ms"
    expect_soon 30 "the old volume and the old replica are in the trash" in_trash 2
    has_no_orphans || fail "$(machine_exec m1 shoal volume list)"

    # The volume loses its files, so the replica has the only copy of them.
    machine_exec m2 sh -c 'cd /var/lib/shoal/volumes/pvc-* && mv data gone && mkdir -m 777 data'
    _move_diary_without_delta m2 m1
    expect_soon_match 60 "the replica is kept" "was a replica" _orphans .reason
    expect_match "its files" start "$(machine_exec m1 shoal volume export "$(_orphans .volume)" | tar -xO data/diary)"
    discard_cluster
}
