# shellcheck shell=bash
# Mounts that hang, and disks that fail (docs/adr/0265).

_health_cluster() { # SIZE [NODE WITH A DISK THAT CAN FAIL]
    discard_cluster
    machines_make "$1"
    # shellcheck disable=SC2016 # The machine's shell expands it.
    [[ -z ${2:-} ]] || machine_exec "$2" sh -ec 'mknod /dev/loop-control c 10 237
        for n in $(seq 0 63); do mknod /dev/loop$n b 7 $n; done
        truncate -s 2G /var/log/disk.img; mkfs.ext4 -q /var/log/disk.img; mount -o loop /var/log/disk.img /var/lib/shoal'
    cluster_start "$1"
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
}

# Uses EXT4_IOC_SHUTDOWN, which must never reach a disk of the host.
_fail_disk() {
    expect_match "the disk" '^/dev/loop[0-9]+$' "$(machine_exec "$1" findmnt -no SOURCE /var/lib/shoal | tail -n 1)"
    machine_exec "$1" python3 -Sc "import fcntl, os; fcntl.ioctl(os.open('/var/lib/shoal', 0), 0x8004587d, b'\2\0\0\0')"
}

_health_pod() { # NAME SCRIPT [VOLUME] [FIELDS OF THE MOUNT] [FIELDS OF THE CONTAINER]
    machine_exec m1 shoal apply -f - <<YAML
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {terminationGracePeriodSeconds: 1, volumes: [{name: v, ${3:-}}],
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [sh, -c, '$2'],
    volumeMounts: [{name: v, mountPath: /v, ${4:-}}], ${5:-}}]}}
YAML
}

_another_pod_works() {
    _health_pod "$1" 'exec sleep 999' 'emptyDir: {}'
    expect_soon 20 "a pod starts $1" machine_exec m1 timeout 5 shoal exec "$1" -- true
    machine_exec m1 timeout 20 shoal delete pod "$1"
}

case_a_mount_that_hangs_under_running_pods_blocks_no_others() {
    local nas='hostPath: {path: /nas/a}' loop='while stat /v/x >/dev/null; do sleep 1; done'
    _health_cluster 1
    machine_spawn m1 nas python3 -Sc "$(<"$SHOAL_ROOT/tests/lib/hanging_fs.py")" /nas /run/hang
    expect_soon 10 "the mount" machine_exec m1 stat /nas/a
    machine_exec m1 shoal apply -f - <<'YAML'
{apiVersion: v1, kind: PersistentVolume, metadata: {name: nas},
  spec: {capacity: {storage: 1Mi}, accessModes: [ReadWriteOnce], hostPath: {path: /nas/b}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: nas},
  spec: {volumeName: nas, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
YAML
    _health_pod reader "$loop" "$nas"
    _health_pod static "$loop" 'persistentVolumeClaim: {claimName: nas}'
    _health_pod probed 'exec sleep 999' "$nas" '' 'readinessProbe: {exec: {command: [stat, /v/probe]}, periodSeconds: 1}'
    _health_pod restarted 'until [ -e /stop ]; do sleep 1; done' "$nas" 'subPath: inner'
    await_ready m1 4
    machine_exec m1 touch /run/hang
    machine_exec m1 shoal exec restarted -- touch /stop
    expect_fail 124 machine_exec m1 timeout 2 shoal exec reader -- /v/program
    expect_fail 124 machine_exec m1 timeout 2 shoal cp reader:/v/file /run/file
    expect_soon_match 40 "the reason" 'may not be responding: v \(/nas/a\)' machine_exec m1 shoal get pod restarted -o json
    machine_exec m1 timeout 10 shoal top pods
    machine_exec m1 timeout 10 shoal volume list
    _another_pod_works during-the-hang
    machine_exec m1 shoal delete pod reader restarted --wait=false
    expect_fail 124 machine_exec m1 timeout 4 shoal volume snapshot nas copy
    machine_exec m1 sh -c 'umask 77; echo correct-horse-battery-staple >/run/password'
    expect_fail 124 machine_exec m1 timeout 2 shoal backup configure /nas/backups --password-file /run/password
    _another_pod_works during-deletions
    machine_signal m1 agent TERM
    expect_soon 30 "the agent exits" _machine_has_no_agent m1
    cluster_agent_start m1
    _another_pod_works after-a-restart
    expect_match "the node" 'm1 +Ready' "$(machine_exec m1 shoal get nodes)"
    expect_equal "the pod whose probe hangs" false "$(pods m1 '.items[] | select(.metadata.name == "probed") | ready')"
    machine_signal m1 nas KILL
    machine_exec m1 shoal delete pod probed static
    await_no_pods m1
    discard_cluster
}

case_a_single_node_with_a_failed_disk_says_so_and_keeps_its_pods() {
    _health_cluster 1 m1
    _apply_books ""
    await_ready m1 1
    _fail_disk m1
    expect_soon_match 20 "the node" 'm1 +NotReady' machine_exec m1 shoal get nodes
    sleep 10 # Longer than the delay of an evacuation.
    expect_fail 1 machine_exec m1 shoal status --check
    expect_match "the reason" 'its disk returns I/O errors' "$output"
    expect_equal "the pods" 1 "$(pods_ready m1)"
    discard_cluster
}

_has_replica_of_books() {
    machine_exec m1 shoal volume list | grep -E 'm[13]:[0-9]+s' &&
        grep -rqsx start --include log "$(data_of m1)/volumes" "$(data_of m3)/volumes"
}

case_a_node_with_a_failed_disk_blocks_no_writes_and_no_manual_failover() {
    local i
    _health_cluster 3 m2
    _apply_books 'volume.kubernetes.io/selected-node: m2, shoal.dev/replicas: "1", shoal.dev/replication-interval: 5s'
    expect_soon 60 "the first pod" _books_is m1 start
    expect_soon_match 30 "the voters" m3 machine_exec m1 shoal lease list
    expect_soon 40 "the replica" _has_replica_of_books
    _fail_disk m2
    expect_soon_match 20 "the node" 'm2 +NotReady' machine_exec m1 shoal get nodes
    expect_fail 1 machine_exec m1 shoal volume failover books --yes
    expect_match "the advice" 'has not given up the volume' "$output"
    for i in {1..12}; do # It coordinates a third of the keys.
        machine_exec m1 timeout 5 shoal create configmap "c$i" --from-literal a=b
        machine_exec m3 timeout 5 shoal label configmap "c$i" a=b
        machine_exec m1 timeout 5 shoal delete configmap "c$i"
    done
    sleep 25 # The lease has expired, but the loss needs the user's word.
    expect_match "the volume" 'books +m2' "$(machine_exec m1 shoal volume list)"
    expect_equal "the old pod" '' "$(machine_exec m2 pgrep -fx 'sleep 999')"
    expect_match "the reason" 'whose disk has failed.*volume failover' "$(machine_exec m1 shoal status)"
    machine_exec m1 shoal volume failover books --yes
    expect_soon 30 "the pod on the replica" _books_is m1 "start start"
    discard_cluster
}

case_a_volume_stays_on_a_disk_that_recovers_before_a_manual_failover() {
    _health_cluster 3
    _apply_books 'volume.kubernetes.io/selected-node: m2, shoal.dev/replicas: "1", shoal.dev/replication-interval: 5s'
    expect_soon 60 "the replica" _has_replica_of_books
    machine_exec m2 mount --bind -o ro /var/lib/shoal/volumes /var/lib/shoal/volumes
    expect_soon_match 40 "the pod stops" 'whose disk has failed' machine_exec m1 shoal status
    sleep 20 # The lease expires.
    machine_exec m2 mount -o remount,bind,rw /var/lib/shoal/volumes
    expect_soon 40 "the pod" _books_is m1 "start start"
    expect_match "the volume" 'books +m2 +manual' "$(machine_exec m1 shoal status)"
    expect_fail 1 machine_exec m1 shoal volume failover books --yes
    expect_fail 1 machine_exec m1 shoal node remove m2 --node-is-off
    discard_cluster
}
