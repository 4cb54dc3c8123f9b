# shellcheck shell=bash
# An agent reads the recorded data directories. It refuses the data and the peers of an incompatible version, but restores
# its off-site backups (docs/adr/0304).
source "$SHOAL_ROOT/tests/lib/systemd.sh"

_given_one_node() {
    discard_cluster
    machines_make 1
    cluster_start 1
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
}

# _pretend ARGUMENT...: runs versions/pretend.py on m1.
_pretend() {
    cp -- "$SHOAL_ROOT"/tests/{cluster/versions/pretend.py,unit/format/seal/envelope_vectors.py} "$MACHINES_DIR/shared/"
    machine_exec m1 /usr/bin/python3 -B "$MACHINES_DIR/shared/pretend.py" "$@"
}

_data_directory_listing() {
    machine_exec m1 find /var/lib/shoal -xdev -printf '%p %m %s %C@\n' -type f -exec sha256sum {} + | sort
}

case_an_agent_refuses_other_versions_and_changes_nothing() {
    local age pids files
    local -A steps=([older]=-1 [newer]=1)
    _given_one_node
    machine_exec m1 shoal apply -f - <<<'{apiVersion: v1, kind: Pod, metadata: {name: sleeper},
        spec: {containers: [{name: main, image: "shoal.example/busybox:1", command: [sleep, "9999"]}]}}'
    await_ready m1 1
    pids=$(container_pids m1)
    for age in older newer; do
        _pretend peer "${steps[$age]}" "$(machine_address m1)"
        expect_soon_match 20 "the status" "runs an? $age, incompatible version" machine_exec m1 shoal status
    done
    machine_signal m1 agent TERM
    expect_soon 20 "the agent exits" _machine_has_no_agent m1
    systemd_make m1
    for age in older newer; do
        _pretend format "${steps[$age]}"
        files=$(_data_directory_listing)
        expect_fail 1 machine_exec m1 timeout 60 shoal agent --name m1
        expect_match "the agent's error" "written by an? $age Shoal.*Run that version" "$output"
        expect_fail 1 machine_exec m1 env PATH="$SYSTEMD_PATH" /opt/shoal/bin/shoal install
        expect_match "the error of the installation" "written by an? $age Shoal" "$output"
        machine_exec m1 test ! -e /usr/local/bin/shoal
        expect_equal "the data directory" "$files" "$(_data_directory_listing)"
        _pretend format $((-${steps[$age]}))
    done
    cluster_agent_start m1
    await_ready m1 1
    expect_equal "the pod's processes" "$pids" "$(container_pids m1)"
}

# Commit 36e6b455e made the archive with `shoal backup run`. Never replace it with that of a later build.
case_an_offsite_backup_of_0_2_0_restores() {
    local shared=$MACHINES_DIR/shared
    _given_one_node
    mkdir -p "$shared/0.2.0"
    tar -xzmf "$SHOAL_ROOT/tests/cluster/versions/backup-0.2.0.tar.gz" -C "$shared/0.2.0"
    echo secret >"$shared/password"
    expect_fail 0 machine_exec m1 shoal restore --backup latest -A --storage "$shared/0.2.0/backups" --password-file "$shared/password"
    expect_match "the warning" 'version 0.2.0 made this backup' "$output"
    machine_exec m1 shoal rollout status statefulset/db -n shop --timeout 60s
    # shellcheck disable=SC2016 # The pod expands them.
    expect_equal "the ConfigMap, the Secret and the volume" 'blue sesame written by 0.2.0 640 7 8' "$(machine_exec m1 shoal exec -n shop db-0 -- \
        sh -c 'echo $COLOR $WORD $(cat /data/latest) $(stat -c "%a %u %g" /data/rows/1)' </dev/null)"
    machine_exec m1 shoal get service db -n shop
    expect_match "the built image" 'tool' "$(machine_exec m1 shoal image list -n shop)"
}

# _expect_restorable VERSION: versions/save-backup made the archive. The pod needs the node's label and the built image.
_expect_restorable() {
    local saved=$MACHINES_DIR/shared/$1
    discard_cluster
    machines_make 1
    cluster_start 1
    mkdir -p "$saved"
    tar -xzmf "$SHOAL_ROOT/tests/cluster/versions/backup-$1.tar.gz" -C "$saved"
    expect_fail 0 machine_exec m1 shoal restore --backup latest -A --storage "$saved/backups" --password-file "$saved/password"
    expect_match "the credential" 'alice omitted: it has expired' "$output"
    machine_exec m1 shoal rollout status statefulset/db --timeout 60s
    # shellcheck disable=SC2016 # The pod expands them.
    expect_equal "the ConfigMap, the Secret, the image and the volumes" 'blue sesame image plain dedicated 640 7 8' \
        "$(machine_exec m1 shoal exec db-0 -- /busybox sh -c 'echo $COLOR $WORD $(/busybox cat /file /plain/link /dedicated/file) \
            $(/busybox stat -c "%a %u %g" /plain/file)' </dev/null)"
    machine_exec m1 shoal get service db
    expect_equal "the custom object" 10 "$(machine_exec m1 shoal get fish cod -o 'jsonpath={.fins}')"
    expect_match "the receiver of alerts" chat "$(machine_exec m1 shoal alert list)"
    expect_match "the use of the tenant's namespace" tenant \
        "$(machine_exec m1 shoal get namespace team -o 'jsonpath={.metadata.annotations.shoal\.dev/used-by}')"
}

case_an_offsite_backup_of_0_3_0_restores() { _expect_restorable 0.3.0; }
case_an_offsite_backup_of_0_4_0_restores() { _expect_restorable 0.4.0; }
case_an_offsite_backup_of_0_5_0_restores() { _expect_restorable 0.5.0; }

# _expect_readable ARCHIVE: the node has no peer and no registry, so nothing can replace what it fails to read.
_expect_readable() {
    local disk object uid
    discard_cluster
    machines_make 1
    disk=$(machine_dir m1)/disk
    tar -C "$disk" --numeric-owner --xattrs --xattrs-include='*' --warning=no-timestamp -xJf "$1"
    cluster_start 1
    # shellcheck disable=SC2016 # The pod expands them.
    expect_soon_equal 60 "the ConfigMap, the Secret, the image and the volumes" 'blue sesame image plain dedicated' \
        machine_exec m1 shoal exec db-0 -- /busybox sh -c 'echo $COLOR $WORD $(/busybox cat /file /plain/file /dedicated/file)'
    while read -r object uid; do
        expect_equal "$object" "$uid" "$(machine_exec m1 shoal get "$object" -o 'jsonpath={.metadata.uid}' </dev/null)"
    done <"$disk/etc-shoal/uids"
    expect_equal "the custom object" 10 "$(machine_exec m1 shoal get fish cod -o 'jsonpath={.fins}')"
    expect_fail 1 machine_exec m1 shoal get configmap deleted
    expect_equal "the Lease, which is stored as a vote" first "$(machine_exec m1 shoal get lease leader -o 'jsonpath={.spec.holderIdentity}')"
    expect_soon 30 "the CA and the token are valid" machine_exec m1 curl -sSf -m 10 --cacert /etc/shoal/ca.crt -H @/etc/shoal/header \
        "https://$(machine_address m1):6443/api"
    machine_exec m1 shoal create configmap new
}

# versions/save-data records the archives. If that of a release fails, convert the old format. Never replace the archive.
case_recorded_data_directories_stay_readable() {
    local archive
    for archive in "$SHOAL_ROOT"/tests/cluster/versions/data-*.tar.xz; do
        say "${archive##*/}"
        _expect_readable "$archive"
    done
}
