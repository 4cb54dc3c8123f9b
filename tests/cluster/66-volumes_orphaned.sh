# shellcheck shell=bash
# Volumes of nodes that lost their state, orphaned volumes, and what an operator does with them (docs/adr/0061).

status_says() { [[ $(machine_exec "$1" shoal status) == *"$2"* ]]; }
data_of() { printf '%s/disk/var-lib-shoal' "$(machine_dir "$1")"; }
diary_volume() { machine_exec m1 shoal get pvc diary -o 'jsonpath={.spec.volumeName}'; }
is_retained() { [[ $(machine_exec m1 shoal get pv "$1" -o 'jsonpath={.spec.persistentVolumeReclaimPolicy}') == Retain ]]; }
has_no_orphans() { [[ $(machine_exec m1 shoal volume list -A -o json | jq '.orphans | length') == 0 ]]; }
in_trash() { [[ $(machine_exec m1 shoal volume list -A -o json | jq '.trash | length') == "$1" ]]; }
_diary_has_manifest() { grep -q '"policyVersion":"0*[1-9a-f]' "$(data_of "$1")/volumes/$(diary_volume)/about"; }
_no_manifest_is_stale() { ! grep -q '"stale":true' "$(data_of "$1")"/volumes/*/about; }

given_a_diary_on_m2() {
    discard_cluster # These cases count the volumes in the trash, which earlier cases have filled.
    given_disposable_cluster
    apply_diary 's/^      terminationGrace/      affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: {matchExpressions: [{key: kubernetes.io\/hostname, operator: In, values: [m2]}]}}]}}\n&/'
    expect_soon 20 "the first pod" diary_says 1
    expect_equal "its node" m2 "$(diary_node)"
    expect_soon 10 "the manifest" _diary_has_manifest m2
}

case_a_node_that_lost_its_state_finds_its_volume_and_a_clone_does_not() {
    local volume
    given_a_diary_on_m2
    volume=$(diary_volume)

    cp -a "$(data_of m2)/volumes" "$(data_of m6)/"
    cluster_agent_start m6
    expect_soon 20 "the copy is orphaned" volume_is m1 "$volume" Orphaned
    expect_soon 10 "every node reports it" status_says m3 "1 orphaned volume"

    # The pod keeps running while the agent loses its state.
    machine_signal m2 agent KILL
    await 10 _machine_has_no_agent m2
    rm -- "$(data_of m2)/state.mdb"
    cluster_agent_start m2
    expect_soon 60 "the pod has its data again" diary_says 2
    expect_equal "its node" m2 "$(diary_node)"

    machine_exec m3 shoal volume delete "$volume" --node m6
    expect_soon 20 "the copy is in the trash" in_trash 1
    expect_soon 20 "the former identity is no problem" status_says m1 "All is well"
    expect_equal "the Nodes named m2" 1 "$(machine_exec m1 shoal get nodes -o name | grep -cx node/m2)"

    # The disk moves to a node with another name.
    machine_power_off m2
    machine_power_off m6
    rm -rf -- "$(data_of m6)/volumes" "$(data_of m6)/state.mdb"
    mv -- "$(data_of m2)/volumes" "$(data_of m6)/"
    machine_power_on m6
    cluster_agent_start m6
    expect_soon 90 "the pod follows the disk" diary_says 3
    expect_equal "its node" m6 "$(diary_node)"
}

case_an_orphaned_volume_is_adopted_and_missing_data_never_starts_empty() {
    local old said
    given_a_diary_on_m2
    old=$(diary_volume)
    machine_exec m1 shoal delete pod --all
    expect_soon 20 "the second pod" diary_says 2
    machine_exec m1 shoal patch "pv/$old" -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
    machine_exec m1 shoal delete deployment/diary pvc/diary "pv/$old"
    expect_soon 45 "the data is kept" volume_is m3 "$old" Orphaned

    apply_diary 's/^      terminationGrace/      nodeSelector: {kubernetes.io\/hostname: m2}\n&/'
    expect_soon 20 "a new PVC starts empty" diary_says 1
    expect_soon 10 "its manifest" _diary_has_manifest m2
    await_replication
    said=$(! machine_exec m3 shoal volume adopt "$old" diary 2>&1)
    expect_match "the refusal" "already has a volume on m2. Use --replace" "$said"
    machine_exec m3 shoal volume adopt "$old" diary --replace
    expect_soon 20 "the pod restarts with the adopted data" diary_says 3
    expect_soon 10 "it stays retained" is_retained "$(diary_volume)"
    expect_soon 10 "the replaced data is kept" volume_is m4 "$(diary_volume)-old-1" Orphaned
    machine_exec m4 shoal volume adopt "$(diary_volume)-old-1" spare
    expect_soon_match 20 "the new PVC" "spare +Bound .* 10Mi" machine_exec m1 shoal get pvc
    expect_soon 10 "nothing is orphaned" has_no_orphans
    # A copy that is still marked stale from its adoption would be kept as an orphan after the move.
    expect_soon 10 "the node has reviewed its volumes" _no_manifest_is_stale m2
    machine_exec m1 shoal volume move spare m3
    expect_soon 10 "the moved copy is in the trash" in_trash 1

    # The node's state is restored onto a disk without its volumes.
    machine_power_off m2
    mv -- "$(data_of m2)/volumes" "$(data_of m2)/away"
    rm -r -- "$(data_of m2)/volumes-made"
    machine_power_on m2
    cluster_agent_start m2
    expect_soon 30 "the problem" status_says m1 "the data of PVC default/diary is missing"
    expect_equal "new volumes" "" "$(find "$(data_of m2)" -path '*/var-lib-shoal/volumes/*')"
    machine_exec m2 mv -T /var/lib/shoal/away /var/lib/shoal/volumes
    expect_soon 60 "the pod has its data again" diary_says 4
}

case_an_older_image_of_a_disk_does_not_start_a_later_volume_empty() {
    given_disposable_cluster
    machine_exec m2 shoal admin state save /var/lib/shoal/before --with-keys
    apply_diary 's/^      terminationGrace/      nodeSelector: {kubernetes.io\/hostname: m2}\n&/'
    expect_soon 20 "the first pod" diary_says 1
    machine_power_off m2
    rm -r -- "$(data_of m2)"/volumes/* "$(data_of m2)"/volumes-made/*
    machine_power_on m2
    machine_exec m2 shoal admin state restore /var/lib/shoal/before --force
    cluster_agent_start m2
    expect_soon 30 "the problem" status_says m1 "the data of PVC default/diary is missing"
    expect_equal "new volumes" "" "$(ls "$(data_of m2)/volumes")"
}

case_a_restored_state_does_not_start_a_deleted_volume_empty() {
    local name
    given_a_diary_on_m2
    machine_exec m2 shoal admin state save /var/lib/shoal/before --with-keys
    machine_exec m1 shoal delete deployment/diary pvc/diary
    expect_soon 45 "the data is in the trash" in_trash 1
    for name in $(cluster_names); do machine_power_off "$name"; done
    machine_power_on m2
    machine_exec m2 shoal admin state restore /var/lib/shoal/before --force
    cluster_agent_start m2
    expect_soon 60 "the problem" status_says m2 "the data of PVC default/diary is missing"
    expect_equal "new volumes" "" "$(ls "$(data_of m2)/volumes")"
}

case_the_backup_of_one_node_on_the_disk_of_another_does_not_serve_an_old_copy() {
    local volume
    given_a_diary_on_m2
    volume=$(diary_volume)
    cp -a "$(data_of m2)/volumes" "$(data_of m6)/"
    sed -i -E 's/("nodes":\[")[0-9a-f]+/\1000000000000000a/' "$(data_of m6)/volumes/$volume/about" # m6 had it earlier
    machine_exec m1 shoal delete pod --all
    expect_soon 20 "the second pod" diary_says 2
    machine_exec m2 shoal admin state save /var/lib/shoal/saved --with-keys
    machine_power_off m2
    cp -- "$(data_of m2)/saved" "$(data_of m6)/"
    expect_match "an empty disk" "gets a new identity" "$(machine_exec m6 shoal admin state restore /var/lib/shoal/saved --data-dir /tmp/empty)"
    expect_match "the restore" "gets a new identity" "$(machine_exec m6 shoal admin state restore /var/lib/shoal/saved)"
    cluster_agent_start m6
    expect_soon 20 "the old copy is orphaned" status_says m1 "1 orphaned volume"
    machine_power_on m2
    cluster_agent_start m2
    expect_soon 60 "the pod has its newest data" diary_says 3
}

case_a_renamed_node_moves_its_volumes_when_it_leaves() {
    given_a_diary_on_m2
    machine_signal m2 agent TERM
    expect_soon 10 "the agent has ended" eval '! machine_spawned m2 agent'
    machine_spawn m2 agent shoal agent --name renamed
    expect_soon 20 "the new name is known" machine_exec m1 shoal get node renamed
    expect_soon 20 "the cluster is healthy" machine_exec m2 shoal status --check
    machine_exec m2 shoal leave --move-volumes
    expect_soon 20 "the pod follows its data" diary_says 2
}
