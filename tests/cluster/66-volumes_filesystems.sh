# shellcheck shell=bash
# Dedicated file systems (docs/adr/0191). tests/release/large-volumes has the trials at full size.
# shellcheck disable=SC2016 # The programs in single quotes run in the pod.

# The pod adds a line to /data/log at each start. It begins with the image's /bin in the volume.
_apply_books() { # ANNOTATIONS [SIZE]
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: books, annotations: {$1}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: ${2:-10Mi}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: books}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: books}}
  template:
    metadata: {labels: {app: books}, annotations: {shoal.dev/seed-volumes: data}}
    spec:
      terminationGracePeriodSeconds: 0
      securityContext: {fsGroup: 77}
      volumes: [{name: data, persistentVolumeClaim: {claimName: books}}]
      containers:
      - name: main
        image: shoal.example/busybox:1
        command: [/bin/sh, -c, 'echo start >>/data/log; sync -f /data; exec sleep 999']
        volumeMounts: [{name: data, mountPath: /bin}, {name: data, mountPath: /data, subPath: inner}]
YAML
}
_in_books() { machine_exec "$1" shoal exec deployment/books -- sh -c "$2"; } # VIA SCRIPT
_books_is() { [[ $(_in_books "$1" 'grep -o btrfs /proc/mounts | uniq; cat /data/log' | xargs) == "$2" ]]; }

case_a_dedicated_file_system_limits_grows_reboots_and_fails_over() {
    local volume
    discard_cluster
    machines_make 2
    cluster_start 2
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    machine_exec m1 shoal cordon m1
    _apply_books 'shoal.dev/filesystem: dedicated, shoal.dev/replicas: "1", shoal.dev/replication-interval: 5s'
    expect_soon 60 "the first pod" _books_is m1 "btrfs start"
    machine_exec m1 shoal uncordon m1
    expect_fail 1 _in_books m1 'fallocate -l 300M /data/large'
    expect_match "the error" "No space left" "$output"
    _in_books m1 'rm /data/large'
    machine_exec m1 shoal patch pvc books -p '{"spec":{"resources":{"requests":{"storage":"200Mi"}}}}'
    expect_soon 30 "the new size" _in_books m1 'fallocate -l 300M /data/large; set -- $?; rm /data/large; exit $1'

    machine_exec m1 shoal volume snapshot books copy
    volume=$(machine_exec m1 shoal get pvc copy -o json | jq -r .spec.volumeName)
    expect_equal "the copy" start "$(<"$(data_of m2)/volumes/$volume/data/inner/log")"

    machine_power_off m2
    machine_power_on m2
    cluster_agent_start m2
    expect_soon 60 "the pod after a reboot" _books_is m1 "btrfs start start"
    machine_exec m1 shoal drain --yes m2
    machine_power_off m2
    expect_soon 60 "the failover" machine_exec m1 shoal node remove m2 --node-is-off
    expect_soon 60 "the pod on the replica" _books_is m1 "btrfs start start start"
    discard_cluster
}

_capacities() { machine_exec m1 shoal get pvc,pv -o json | jq -r '[.items[] | (.status.capacity // .spec.capacity).storage] | join(" ")'; }
_request() { machine_exec m1 shoal patch pvc books -p "{\"spec\":{\"resources\":{\"requests\":{\"storage\":\"$1\"}}}}"; }

case_only_a_capacity_that_exists_is_reported() {
    given_cluster
    _apply_books 'shoal.dev/filesystem: dedicated'
    expect_soon_match 60 "the cost" "VolumeReserved .*has reserved 278Mi" machine_exec m1 shoal get events
    expect_soon_match 20 "the node's report" 'shoal.dev/capacity' machine_exec m1 shoal get pv -o json
    _request 20Mi
    expect_soon_match 20 "the new capacity" '^20Mi 20Mi$' _capacities
    _request 900Ti
    expect_soon_match 60 "the warning" "books has reserved 301Mi .* but needs" machine_exec m1 shoal status
    expect_soon_match 20 "the capacity" '^36Mi 36Mi$' _capacities
    machine_exec m1 shoal delete deployment/books pvc/books
    then_clean
}

case_a_first_request_that_does_not_fit_is_not_reported() {
    _health_cluster 1 m1
    _apply_books 'shoal.dev/filesystem: dedicated' 1500Mi
    expect_soon 60 "the pod" _books_is m1 "btrfs start"
    expect_soon_match 20 "the capacity" '^(1[0-3]?[0-9]{2}|[0-9]{3})Mi \1Mi$' _capacities
    discard_cluster
}

_has_no_books() { [[ -z $(machine_exec m1 shoal get pods -l app=books -o name) ]]; }

case_a_full_file_system_is_copied_while_it_is_idle() {
    local volume
    given_cluster
    _apply_books 'shoal.dev/filesystem: dedicated'
    expect_soon 60 "the first pod" _books_is m1 "btrfs start"
    expect_fail 1 _in_books m1 'while dd if=/dev/zero of=/data/$((i += 1)) bs=1M count=8 conv=fsync; do :; done
        dd if=/dev/zero of=/data/rest bs=4k conv=fsync'
    machine_exec m1 shoal delete deployment/books
    expect_soon 30 "no pod" _has_no_books
    machine_exec m1 shoal volume snapshot books copy
    volume=$(machine_exec m1 shoal get pvc copy -o json | jq -r .spec.volumeName)
    expect_equal "the copy" start \
        "$(machine_exec "$(machine_exec m1 shoal get pvc copy -o json | jq -r .status.shoal.node)" cat "/var/lib/shoal/volumes/$volume/data/inner/log")"
    machine_exec m1 shoal delete pvc/books pvc/copy
    then_clean
}

case_a_directory_is_converted_with_one_restart_and_a_restore_keeps_the_file_system() {
    given_cluster
    _apply_books 'shoal.dev/replicas: "0"'
    expect_soon 60 "the first pod" _in_books m1 'test -s /data/log'
    machine_exec m1 shoal annotate pvc books shoal.dev/filesystem=dedicated
    expect_soon 60 "the second pod" _books_is m1 "btrfs start start"
    expect_soon_match 20 "the Event" "Converting .*because the PVC asks for one" machine_exec m1 shoal get events
    machine_exec m1 shoal volume snapshot books copy
    machine_exec m1 shoal volume restore books --from copy --replace
    expect_equal "Ready pods after the restore" 1 "$(pods_ready m1)"
    expect_soon 20 "the restored volume has its file system" _books_is m1 "btrfs start start start"
    machine_exec m1 shoal delete deployment/books pvc/books pvc/copy
    then_clean
}

# The hooks write at the worst moment: after the node has checked the space, and before it takes the snapshot.
case_a_snapshot_is_repeated_if_writes_take_its_headroom() {
    given_cluster
    _apply_books 'shoal.dev/filesystem: dedicated' 200Mi
    machine_exec m1 shoal patch deployment books -p '{"spec":{"template":{"metadata":{"annotations":{
        "shoal.dev/pre-snapshot-command": "echo pre >>/data/hooks; ! mkdir /data/once || fallocate -l 450M /data/large",
        "shoal.dev/post-snapshot-command": "echo post >>/data/hooks; rm -f /data/large"}}}}}'
    machine_exec m1 shoal rollout status deployment/books
    machine_exec m1 shoal volume snapshot books copy
    expect_equal "the hooks" "pre post pre post" "$(_in_books m1 'cat /data/hooks' | xargs)"
    machine_exec m1 shoal delete deployment/books pvc/books pvc/copy
    then_clean
}
