# shellcheck shell=bash
# Off-site backup to a directory. tests/nightly/backup covers S3 and the loss of all nodes.

case_a_deleted_application_is_restored_with_its_volume() {
    local storage=$MACHINES_DIR/shared/backups
    given_cluster
    mkdir "$storage"
    echo secret >"$MACHINES_DIR/shared/password"
    apply_diary
    expect_soon 60 "the first pod" diary_says 1
    machine_exec m2 shoal backup configure "$storage" --password-file "$MACHINES_DIR/shared/password" --schedule @yearly --force
    machine_exec m3 shoal backup run
    machine_exec m1 shoal exec deployment/diary -- sh -c 'echo mistake >>/data/diary' </dev/null
    machine_exec m2 shoal volume restore diary --backup latest --replace
    diary_says 2 m2 || fail "the pod does not have the restored data"
    machine_exec m2 shoal delete pod --all
    expect_soon 60 "the next pod has the writes since the restore" diary_says 3
    machine_exec m3 shoal backup disable
    expect_fail 1 machine_exec m3 shoal delete pvc/diary --timeout 1s
    expect_match "a PVC that is in use" "stays while pod diary-.* uses it" "$output"
    machine_exec m3 shoal delete deployment/diary
    expect_soon 60 "the volume is deleted" no_volumes
    machine_exec m3 shoal restore --backup latest deployment/diary pvc/diary --storage "$storage" --password-file "$MACHINES_DIR/shared/password"
    expect_soon 60 "the restored pod finds the data" diary_says 2
    machine_exec m3 shoal delete deployment/diary pvc/diary
    expect_soon 60 "the restored volume is deleted" no_volumes
    then_clean
}
