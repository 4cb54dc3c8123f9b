# shellcheck shell=bash
# Off-site backup to a directory. tests/nightly/backup covers S3 and the loss of all nodes.

# _restic_restores STORAGE NAME: writes the latest backup of the diary to $MACHINES_DIR/shared/NAME, without Shoal.
_restic_restores() {
    local -a restic=(restic --no-cache --quiet --password-file "$MACHINES_DIR/shared/password" --repo "$1"/volumes/default/diary/*)
    "${restic[@]}" check --read-data
    "${restic[@]}" restore latest --target "$MACHINES_DIR/shared/$2"
}

_backup_metric_is() { # NAME PATTERN: for the diary, on any node
    local name
    for name in $(cluster_names); do
        machine_exec "$name" curl -sS --unix-socket /run/shoal/shoal.sock http://shoal/metrics
    done | grep -E "^$1\{[^}]*\"diary\"\} $2\$" >/dev/null
}

_volume_is_discardable() {
    machine_exec m1 curl -sS --unix-socket /run/shoal/shoal.sock http://shoal/shoal/v1/volumes |
        jq -e '[.items[].volumes[]] | any(.state == "Bound" and .reclaimPolicy == "Delete")'
}

case_a_deleted_application_is_restored_with_its_volume() {
    local storage=$MACHINES_DIR/shared/backups pack
    given_cluster
    mkdir "$storage"
    echo secret >"$MACHINES_DIR/shared/password"
    apply_diary
    expect_soon 60 "the first pod" diary_says 1
    machine_exec m1 shoal exec deployment/diary -- sh -c 'head -c 1000000 /dev/urandom >/data/noise' </dev/null
    machine_exec m2 shoal backup configure "$storage" --password-file "$MACHINES_DIR/shared/password" --schedule @yearly --force
    machine_exec m3 shoal backup run

    pack=$(find "$storage/volumes" -path '*/data/??/*' -size +500k)
    printf 'bit rot' | dd of="$pack" bs=1 seek=100000 conv=notrunc status=none
    expect_fail 1 machine_exec m3 shoal backup run
    expect_soon 20 "the status reports the damage" status_says m1 "the backup of pvc/diary in default is damaged"
    _backup_metric_is shoal_backup_damaged 1 || fail "no metric shows the damage"
    machine_exec m3 shoal backup run
    _restic_restores "$storage" restic
    expect_equal "what restic restored" "$(machine_exec m1 shoal exec deployment/diary -- sh -c 'cd /data && sha256sum *' </dev/null)" \
        "$(cd "$MACHINES_DIR/shared/restic/data" && sha256sum -- *)"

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
    expect_soon 20 "its node has noted the reclaim policy" _volume_is_discardable
    machine_exec m3 shoal delete deployment/diary pvc/diary
    expect_soon 60 "the restored volume is deleted" no_volumes
    then_clean
}
