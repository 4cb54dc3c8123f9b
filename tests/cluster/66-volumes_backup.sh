# shellcheck shell=bash
# Off-site backup to a directory. tests/release/backup covers S3 and the loss of all nodes.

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
    await_replication
    machine_exec m3 shoal backup run

    pack=$(find "$storage/volumes" -path '*/data/??/*' -size +500k)
    printf 'bit rot' | dd of="$pack" bs=1 seek=100000 conv=notrunc status=none
    expect_fail 1 machine_exec m3 shoal backup run
    expect_soon 20 "the status reports the damage" status_says m1 "the backup of pvc/diary in default is damaged"
    expect_soon 20 "a metric shows the damage" _backup_metric_is shoal_backup_damaged 1
    machine_exec m3 shoal backup run
    _restic_restores "$storage" restic
    expect_equal "what restic restored" "$(machine_exec m1 shoal exec deployment/diary -- sh -c 'cd /data && sha256sum *' </dev/null)" \
        "$(cd "$MACHINES_DIR/shared/restic/data" && sha256sum -- *)"

    machine_exec m1 shoal exec deployment/diary -- sh -c 'echo mistake >>/data/diary' </dev/null
    machine_exec m2 shoal volume restore diary --backup latest --replace
    expect_equal "Ready pods after the restore" 1 "$(pods_ready m2)"
    expect_soon 20 "the pod has the restored data" diary_says 2 m2
    machine_exec m2 shoal delete pod --all
    expect_soon 60 "the next pod has the writes since the restore" diary_says 3
    machine_exec m3 shoal backup disable
    expect_fail 1 machine_exec m3 shoal delete pvc/diary --timeout 1s
    expect_match "a PVC that is in use" "stays while pod diary-.* uses it" "$output"
    machine_exec m3 shoal delete deployment/diary
    expect_soon 60 "the volume is deleted" no_volumes
    machine_exec m3 shoal restore --backup latest deployment/diary pvc/diary --storage "$storage" --password-file "$MACHINES_DIR/shared/password"
    expect_soon 10 "the warning" status_says m1 "off-site backups: they are off"
    machine_exec m3 shoal backup disable
    expect_no_match "the status" "they are off" "$(machine_exec m3 shoal status)"
    expect_soon 60 "the restored pod finds the data" diary_says 2
    expect_soon 20 "its node has noted the reclaim policy" _volume_is_discardable
    machine_exec m3 shoal delete deployment/diary pvc/diary
    expect_soon 60 "the restored volume is deleted" no_volumes
    then_clean
}

_lose_the_only_state_file() {
    machine_power_off m1
    _machine_wait_gone m1
    rm -f -- "$(data_of m1)"/{state.mdb,peers}
    machine_power_on m1
    cluster_start 1
}

_pod_mentions() { [[ $(machine_exec m1 shoal describe pods) == *"$1"* ]]; }

case_neither_a_backup_nor_an_empty_volume_replaces_newer_data() {
    local shared=$MACHINES_DIR/shared volume
    local -a storage=(--storage "$shared/newer" --password-file "$shared/password")
    discard_cluster
    machines_make 2
    cluster_start 1
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    mkdir -p "$shared/newer"
    echo secret >"$shared/password"
    apply_diary
    expect_soon 60 "the first pod" diary_says 1
    machine_exec m1 shoal backup configure "${storage[@]:1}" --schedule @yearly --force
    machine_exec m1 shoal backup run
    machine_exec m1 shoal delete pod --all
    expect_soon 60 "the second pod" diary_says 2

    volume=$(diary_volume)
    _lose_the_only_state_file
    expect_fail 1 machine_exec m1 shoal restore --backup latest -A "${storage[@]}"
    expect_match "the advice" "shoal volume adopt $volume diary .*--snapshot" "$output"
    expect_fail 1 machine_exec m1 shoal volume restore diary --backup "$(grep -oP -- '--snapshot \K\w+' <<<"$output")" --node m1 "${storage[@]}"
    expect_match "the advice for one volume" "shoal volume adopt $volume diary .*add --replace" "$output"
    machine_exec m1 shoal volume adopt "$volume" diary
    expect_soon 60 "the pod has the newer data" diary_says 3

    volume=$(diary_volume)
    expect_soon 10 "the node has reviewed its volumes" _no_manifest_is_stale m1
    _lose_the_only_state_file
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    apply_diary
    expect_soon 60 "the pod of a new PVC waits" _pod_mentions "shoal volume adopt $volume diary"
    machine_exec m1 shoal volume adopt "$volume" diary
    expect_soon 60 "the pod has its data" diary_says 4

    volume=$(diary_volume)
    expect_soon 10 "the node has reviewed its volumes" _no_manifest_is_stale m1
    _lose_the_only_state_file
    cluster_share_token m1
    cluster_agent_start m2
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    expect_soon 20 "the other node knows of the volume" status_says m2 "1 orphaned volume"
    machine_exec m1 shoal patch node m1 -p '{"spec": {"unschedulable": true}}'
    apply_diary
    expect_soon 60 "the pod waits on another node too" _pod_mentions "shoal volume adopt $volume diary -n default --replace"
    machine_exec m1 shoal patch node m1 -p '{"spec": {"unschedulable": false}}'
    machine_exec m1 shoal volume adopt "$volume" diary -n default --replace
    expect_soon 60 "the pod has moved to its data" diary_says 5
    discard_cluster
}

_apply_diary_set_on_m1() {
    machine_exec m1 shoal patch node m2 -p '{"spec": {"unschedulable": true}}'
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: diary}
spec:
  selector: {matchLabels: {app: diary}}
  template:
    metadata: {labels: {app: diary}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: main
        image: shoal.example/busybox:1
        command: [/bin/sh, -c, 'echo start >>/data/diary; wc -l </data/diary; sleep 1000']
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data, annotations: {shoal.dev/replicas: "1"}}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
YAML
    expect_soon 30 "the binding" machine_exec m1 shoal wait pvc/data-diary-0 --for 'jsonpath={.status.phase}=Bound' --timeout 1s
    machine_exec m1 shoal uncordon m2
}

_m2_has_a_replica() { machine_exec m1 shoal get pvc -o json | grep instantMs >/dev/null && grep -rqs --include diary start "$(data_of m2)/volumes"; }

case_a_new_stateful_set_waits_for_the_replica_of_a_lost_one() {
    local name volume
    discard_cluster
    machines_make 2
    cluster_start 2
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    _apply_diary_set_on_m1
    expect_soon 90 "the replica" _m2_has_a_replica
    volume=$(machine_exec m1 shoal get pvc data-diary-0 -o 'jsonpath={.spec.volumeName}')-old-1
    for name in m2 m1; do
        machine_power_off "$name"
        _machine_wait_gone "$name"
        find "$(data_of "$name")" -mindepth 1 -maxdepth 1 ! -path "$(data_of m2)/volumes" -exec rm -rf {} +
        machine_power_on "$name"
    done
    cluster_start 2
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    expect_soon 20 "the warning" status_says m1 default/data-diary-0
    _apply_diary_set_on_m1
    expect_soon 60 "the pod waits" _pod_mentions "shoal volume adopt $volume data-diary-0 -n default --replace"
    apply_diary 's/diary/other/g; s/terminationGrace/nodeName: m1\n      &/'
    expect_soon 60 "another PVC does not wait" diary_says 1
    machine_exec m1 shoal delete deployment/other pvc/other
    machine_power_off m2
    expect_soon 60 "it also waits for a node that is down" _pod_mentions "shoal node remove m2"
    machine_power_on m2
    cluster_agent_start m2
    expect_soon 60 "the adoption" machine_exec m1 shoal volume adopt "$volume" data-diary-0 --replace
    expect_soon 60 "the pod has the data" diary_says 2
    discard_cluster
}

_pods_response() { # TOKEN
    machine_exec m1 curl -sk -o /dev/null -w '%{http_code}' -H "Authorization: Bearer $1" https://127.0.0.1:6443/api/v1/pods
}

_token_of() { machine_exec m1 shoal kubeconfig --access "$1" 2>/dev/null | grep -oP 'token: "?\K[0-9a-f]+'; }

case_a_new_cluster_gets_the_users_receivers_and_node_labels_of_a_backup() {
    local shared=$MACHINES_DIR/shared name alice bob carol first
    local -a storage=(--storage "$shared/backups" --password-file "$shared/password")
    discard_cluster
    machines_make 3
    cluster_start 3
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    mkdir -p "$shared/backups"
    echo secret >"$shared/password"
    machine_exec m1 shoal label node m2 disk=fast
    machine_exec m1 shoal label node m3 gpu=yes
    machine_exec m1 shoal patch node m3 --type merge -p '{"spec": {"taints": [{"key": "gpu", "value": "yes", "effect": "NoSchedule"}]}}'
    apply_diary 's/^      volumes:/      nodeSelector: {disk: fast}\n&/'
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: trainer}
spec:
  nodeSelector: {gpu: "yes"}
  tolerations: [{key: gpu, operator: Exists}]
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [sleep, '1000']}]
YAML
    machine_exec m1 shoal apply -f - <"$SHOAL_ROOT/tests/cluster/kinds/validatingadmissionpolicies.yaml"
    machine_exec m1 shoal expose deployment/diary --port 80
    machine_exec m1 shoal wait deployment/diary --for condition=Available --timeout 60s
    machine_exec m1 shoal alert add chat "http://$(machine_address m1):8099/hook"
    for name in alice bob carol; do machine_exec m1 shoal access create "$name" --role view >/dev/null; done
    alice=$(_token_of alice) bob=$(_token_of bob) carol=$(_token_of carol)
    machine_exec m1 shoal backup configure "${storage[@]:1}" --schedule @yearly --force
    machine_exec m1 shoal backup run
    first=$(machine_exec m1 shoal backup list -o json | jq -r '.[-1].id')
    machine_exec m1 shoal access revoke bob
    machine_exec m1 shoal backup run

    for name in m1 m2 m3; do
        machine_power_off "$name"
        _machine_wait_gone "$name"
        rm -rf -- "$(machine_dir "$name")/disk"
        machine_power_on "$name"
    done
    cluster_start 2
    machine_spawn m1 receiver socat TCP-LISTEN:8099,fork,reuseaddr \
        "SYSTEM:timeout 1 cat >>$shared/alerts; printf 'HTTP/1.1 204 No Content\\\\r\\\\n\\\\r\\\\n'"
    expect_fail 0 machine_exec m2 shoal restore --backup "$first" -A "${storage[@]}"
    expect_match "a node that has not joined" "node/m3 deferred" "$output"
    cluster_agent_start m3
    machine_exec m1 shoal wait pod/trainer --for condition=Ready --timeout 60s
    machine_exec m1 shoal wait deployment/diary --for condition=Available --timeout 60s
    expect_equal "the taint" gpu "$(machine_exec m1 shoal get node m3 -o 'jsonpath={.spec.taints[*].key}')"
    expect_equal "the users" "200 401 200" "$(_pods_response "$alice") $(_pods_response "$bob") $(_pods_response "$carol")"
    machine_exec m1 shoal access revoke carol
    machine_exec m1 shoal restore --backup "$first" -A "${storage[@]}" # Everything is unchanged.
    expect_equal "a user who was revoked after the restore" 401 "$(_pods_response "$carol")"
    machine_power_off m3
    expect_soon 180 "the alert" grep -q NodeDown "$shared/alerts"
    discard_cluster
}

# _hooked_volume NAMESPACE HOOK
_hooked_volume() {
    machine_exec m1 shoal create namespace "$1"
    machine_exec m1 shoal apply -n "$1" -f - <<YAML
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: app, annotations: {$2, shoal.dev/snapshot-hook-timeout: 10m}}
spec:
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [sleep, '1000'], volumeMounts: [{name: data, mountPath: /data}]}]
YAML
    machine_exec m1 shoal wait pod/app -n "$1" --for condition=Ready --timeout 60s
}

_has_backup() { [[ -n $(machine_exec m1 shoal get pvc data -n "$1" -o 'jsonpath={.status.shoal.lastBackupTime}') ]]; }

case_the_hooks_of_many_namespaces_delay_no_other_backup() {
    local shared=$MACHINES_DIR/shared name
    local -a slow=(pre-1 pre-2 pre-3 post-1 post-2)
    discard_cluster
    machines_make 1
    cluster_start 1
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    mkdir -p "$shared/backups"
    echo secret >"$shared/password"
    for name in "${slow[@]}"; do _hooked_volume "$name" "shoal.dev/${name%-*}-snapshot-command: 'touch /data/hooked; sleep 590'"; done
    machine_exec m1 shoal backup configure "$shared/backups" --password-file "$shared/password" --force
    for name in "${slow[@]}"; do
        expect_soon 60 "the hook in $name" machine_exec m1 shoal exec app -n "$name" -- test -e /data/hooked </dev/null
    done
    _hooked_volume quick "shoal.dev/pre-snapshot-command: 'true'"
    expect_soon 45 "the backup in the other namespace" _has_backup quick
    discard_cluster
}

_given_first_backup() { # STORAGE OPTION...
    discard_cluster
    machines_make 1
    cluster_start 1
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    mkdir -p "$1"
    echo secret >"$MACHINES_DIR/shared/password"
    apply_diary
    expect_soon 60 "the first pod" diary_says 1
    machine_exec m1 shoal exec deployment/diary -- sh -c 'head -c 1000000 /dev/urandom >/data/noise' </dev/null
    machine_exec m1 shoal backup configure "$@" --password-file "$MACHINES_DIR/shared/password" --schedule @yearly --force
    machine_exec m1 shoal backup verify
}

_snapshots_of() { # STORAGE
    find "$1" -path '*/snapshots/*' -type f | sort
}

# The status asks for `shoal backup run`, which must leave time to look for the files.
case_requests_do_not_remove_a_damaged_backup_or_its_image() {
    local -r directory=$MACHINES_DIR/shared/damaged
    local first packs file
    _given_first_backup "$directory" --keep 1
    first=$(_snapshots_of "$directory")
    expect_equal "the snapshots of the objects, the image and the volume" 3 "$(wc -l <<<"$first")"
    mapfile -t packs < <(find "$directory" -path '*/data/??/*' -size +200k)
    machine_exec m1 shoal exec deployment/diary -- rm /data/noise </dev/null
    machine_exec m1 shoal delete deployment/diary
    expect_soon 30 "the image is removed" machine_exec m1 shoal image rm shoal.example/busybox:1
    machine_exec m1 shoal backup run

    for file in "${packs[@]}"; do mv -- "$file" "$MACHINES_DIR/shared/${file##*/}"; done
    expect_fail 1 machine_exec m1 shoal backup verify
    for _ in 1 2 3; do machine_exec m1 shoal backup run || true; done
    expect_equal "the removed snapshots" "" "$(comm -23 - <(_snapshots_of "$directory") <<<"$first")"

    for file in "${packs[@]}"; do mv -- "$MACHINES_DIR/shared/${file##*/}" "$file"; done
    machine_exec m1 shoal backup verify || true # It reports that it has repaired the index.
    machine_exec m1 shoal backup verify
    machine_exec m1 shoal volume restore diary --replace --backup "$(machine_exec m1 shoal backup list pvc/diary -o json | jq -r '.[] | select(.scheduled) | .id')"
    expect_equal "the restored file" 1000000 "$(stat -c %s "$(data_of m1)/volumes/$(diary_volume)/data/noise")"
    discard_cluster
}

case_the_retention_outlasts_a_pause_of_the_backups() {
    local -r directory=$MACHINES_DIR/shared/paused
    _given_first_backup "$directory" --keep 30 --keep-monthly 60
    machine_exec m1 shoal backup disable
    expect_match "the retention" "the last 30, 14 daily, 8 weekly, 60 monthly" \
        "$(machine_exec m1 shoal backup configure "$directory" --password-file "$MACHINES_DIR/shared/password" --keep 30 --force)"
    discard_cluster
}
