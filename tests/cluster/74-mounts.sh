# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# Image volumes, and mounts that a driver pod propagates to other pods.

# mounts_of MACHINE TEXT: prints how many lines of the machine's mount table contain TEXT.
mounts_of() { machine_exec "$1" grep -c -- "$2" /proc/self/mountinfo || true; }

# The image has two layers and is loaded only on m1. The pod has a user namespace and outlives its agent.
case_a_volume_has_the_files_of_an_image() {
    local model=model-$RANDOM
    given_cluster
    rm -f -- "$MACHINES_DIR/$model.tar"
    skopeo --insecure-policy copy -q "oci-archive:$SHOAL_CACHE/images/web-1.tar" \
        "oci-archive:$MACHINES_DIR/$model.tar:shoal.example/$model:1"
    cluster_load_image "$MACHINES_DIR/$model.tar" m1
    machine_exec m2 shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  nodeName: m5
  hostUsers: false
  terminationGracePeriodSeconds: 0
  volumes: [{name: model, image: {reference: 'shoal.example/$model:1', pullPolicy: IfNotPresent}}]
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [/bin/sh, -c, 'head -n 1 /users; ls /model/usr/sbin; touch /model/x 2>/dev/null || echo read-only; exec sleep 4444']
    volumeMounts: [{name: model, mountPath: /model}, {name: model, mountPath: /users, subPath: etc/passwd}]
YAML
    await_ready m1 1
    expect_log "what it reads" '^root:x:0:0:root:/root:/bin/sh;nginx;read-only;$' m3 reader
    expect_soon 20 "its shell has become sleep" machine_exec m5 pgrep -fx "sleep 4444"
    machine_signal m5 agent KILL
    cluster_agent_start m5
    machine_exec m5 shoal image prune
    machine_exec m5 sh -c 'kill -9 "$(pgrep -fx "sleep 4444")"'
    expect_soon 20 "it starts again" eval '[[ $(pods m1 ".items[0] | restarts") == 1 ]]'
    await_ready m1 1
    expect_equal "what it reads then" "nginx" "$(machine_exec m1 shoal exec reader -- ls /model/usr/sbin)"
    machine_exec m1 shoal delete pod reader
    remove_added_images
    expect_equal "mounts of the pod on its machine" 0 "$(mounts_of m5 /volumes/model)"
}

# A driver mounts one disk for its own pod and one for the host. Another pod on that node sees the host mount, even
# after the driver has exited.
case_a_driver_mounts_for_others() {
    given_cluster
    machine_exec m2 sh -c 'mkdir /tmp/disks && mount --bind /tmp/disks /tmp/disks && mount --make-shared /tmp/disks'
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  nodeName: m2
  terminationGracePeriodSeconds: 0
  volumes: [{name: disks, hostPath: {path: /tmp/disks}}]
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [sleep, '1000']
    volumeMounts: [{name: disks, mountPath: /disks, mountPropagation: HostToContainer}]
---
apiVersion: v1
kind: Pod
metadata: {name: driver}
spec:
  nodeName: m2
  terminationGracePeriodSeconds: 0
  volumes: [{name: disks, hostPath: {path: /tmp/disks}}, {name: own, emptyDir: {}}]
  containers:
  - name: driver
    image: shoal.example/busybox:1
    command: [/bin/sh, -c, 'for d in /disks /own; do mkdir $d/a && mount -t tmpfs disk-of-driver $d/a && echo film >$d/a/film; done; exec sleep 1000']
    securityContext: {privileged: true}
    volumeMounts:
    - {name: disks, mountPath: /disks, mountPropagation: Bidirectional}
    - {name: own, mountPath: /own, mountPropagation: Bidirectional}
  - name: user
    image: shoal.example/busybox:1
    command: [sleep, '1000']
    volumeMounts: [{name: own, mountPath: /own, mountPropagation: HostToContainer}]
YAML
    await_ready m1 2
    await_replication
    expect_soon 10 "the other container sees it" eval '[[ $(machine_exec m3 shoal exec driver -c user -- cat /own/a/film) == film ]]'
    expect_equal "another pod" film "$(machine_exec m3 shoal exec reader -- cat /disks/a/film)"
    expect_equal "mounts on the machine" 1 "$(mounts_of m2 disk-of-driver)"
    machine_exec m1 shoal delete pod driver
    expect_soon 10 "the driver is gone" eval '[[ $(pods m1 ".items | length") == 1 ]]'
    expect_equal "what it has left" film "$(machine_exec m2 cat /tmp/disks/a/film)"
    machine_exec m2 umount /tmp/disks/a
    expect_equal "the other pod, then" "" "$(machine_exec m3 shoal exec reader -- ls /disks/a)"
    machine_exec m1 shoal delete pod reader
    machine_exec m2 sh -c 'umount /tmp/disks && rm -r /tmp/disks'
    then_clean
    expect_equal "mounts that are left" 0 "$(mounts_of m2 disk-of-driver)"
}
