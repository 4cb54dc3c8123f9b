# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# Pods that use too much disk space are evicted, and everything else keeps running.

_pod() { machine_exec "$1" shoal get pods -o json | jq -r ".items[] | select(.metadata.name | startswith(\"$2\")) | $3"; }

case_a_pod_beyond_its_limit_is_evicted_and_replaced_elsewhere() {
    local first
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: apps/v1
kind: Deployment
metadata: {name: scratch}
spec:
  replicas: 1
  selector: {matchLabels: {app: scratch}}
  template:
    metadata: {labels: {app: scratch}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, emptyDir: {sizeLimit: 1Mi}}]
      containers:
        - name: main
          image: shoal.example/busybox:1
          command: [sh, -c, 'dd if=/dev/zero of=/data/x bs=1M count=3; sleep 1000']
          volumeMounts: [{name: data, mountPath: /data}]
YAML
    expect_soon 20 "the pod is evicted" eval '[[ $(_pod m2 scratch .status.phase) == *Failed* ]]'
    first=$(_pod m2 scratch 'select(.status.phase == "Failed") | .spec.nodeName' | sed -n 1p)
    await_replication
    expect_match "why" 'EmptyDir volume "data" exceeds the limit "1Mi"' "$(_pod m3 scratch .status.message)"
    expect_soon 5 "another node runs the slot" eval '[[ $(_pod m1 scratch ".spec.nodeName" | grep -cvx "$first") -gt 0 ]]'
    then_deleted scratch
}

# In this case m6 is a single-node cluster with a small dedicated disk.
case_a_pod_that_fills_the_disk_is_evicted_and_the_node_keeps_running() {
    given_cluster
    machine_exec m6 mount -t tmpfs -o size=120m tmpfs /var/lib/shoal
    machine_agent_start m6
    cluster_await_agent m6
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar" m6
    machine_exec m6 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: calm}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [sleep, '1000']}]
---
apiVersion: v1
kind: Pod
metadata: {name: fill}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [sh, -c, 'sleep 1; dd if=/dev/zero of=/x bs=1M; sleep 1000']}]
YAML
    expect_soon 30 "the pod is evicted" eval '[[ $(_pod m6 fill .status.reason) == Evicted ]]'
    expect_match "why" 'The node was low on resource: ephemeral-storage' "$(_pod m6 fill .status.message)"
    expect_match "status" 'node m6: takes no new pods: disk is almost full' "$(machine_exec m6 shoal status)"
    expect_equal "the other pod" "Running 0" "$(_pod m6 calm '"\(.status.phase) \(.status.containerStatuses[0].restartCount)"')"
    # Now fill the disk with a file that belongs to no pod. Restarts and deletions must work without free space.
    machine_exec m6 sh -c 'dd if=/dev/zero of=/var/lib/shoal/ballast bs=1M || true' 2>/dev/null
    machine_signal m6 agent KILL
    machine_agent_start m6
    cluster_await_agent m6
    machine_exec m6 shoal delete pod fill calm
    expect_soon 10 "the pods are gone" eval '[[ $(pods_count m6) == 0 ]]'
    machine_signal m6 agent TERM
    expect_soon 10 "the agent has ended" eval '! machine_spawned m6 agent'
    machine_exec m6 umount /var/lib/shoal
    then_clean
}

_hog_is_named() { [[ $(machine_exec m6 shoal status) == *"Mi in PVC default/hog"* ]]; }

# m6 is a single-node cluster here too.
case_a_volume_that_fills_the_disk_is_named_and_evicts_no_pod() {
    given_cluster
    machine_exec m6 mount -t tmpfs -o size=200m tmpfs /var/lib/shoal
    machine_agent_start m6
    cluster_await_agent m6
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar" m6
    machine_exec m6 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: calm}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [sh, -c, 'dd if=/dev/zero of=/x bs=1M count=3; sleep 1000']}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: hog}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: owner}
spec:
  selector: {matchLabels: {app: owner}}
  template:
    metadata: {labels: {app: owner}}
    spec:
      terminationGracePeriodSeconds: 0
      volumes: [{name: data, persistentVolumeClaim: {claimName: hog}}]
      containers: [{name: main, image: 'shoal.example/busybox:1', command: [sleep, '1000'], volumeMounts: [{name: data, mountPath: /data}]}]
YAML
    expect_soon 20 "the pod runs" machine_exec m6 shoal exec owner-0 -- sh -c 'echo kept >/data/diary'
    expect_fail 1 machine_exec m6 shoal exec owner-0 -- dd if=/dev/zero of=/data/junk bs=64k
    expect_soon 30 "the PVC is named" _hog_is_named
    expect_match "status" 'PVC default/hog exceeds its size of 10Mi' "$(machine_exec m6 shoal status)"
    expect_soon_match 20 "the Event" 'VolumeOverSize.*hog' machine_exec m6 shoal events
    machine_signal m6 agent KILL
    machine_agent_start m6
    cluster_await_agent m6
    expect_soon 30 "the pressure is noticed again" eval '[[ $(machine_exec m6 shoal status) == *"takes no new pods"* ]]'
    machine_exec m6 shoal scale statefulset/owner --replicas 0
    expect_soon 10 "the pod is gone" eval '[[ $(pods_count m6) == 1 ]]'
    machine_exec m6 sh -c 'sleep 1; cat /dev/zero >>/var/lib/shoal/volumes/"$(ls /var/lib/shoal/volumes)"/data/junk || true' 2>/dev/null
    machine_exec m6 shoal scale statefulset/owner --replicas 1
    expect_soon 30 "the pod returns to the full disk" machine_exec m6 shoal exec owner-0 -- rm /data/junk
    expect_equal "the volume's file" kept "$(machine_exec m6 shoal exec owner-0 -- cat /data/diary)"
    expect_equal "the other pod" "Running 0" "$(_pod m6 calm '"\(.status.phase) \(.status.containerStatuses[0].restartCount)"')"
    machine_exec m6 shoal delete statefulset/owner pod/calm
    expect_soon 10 "the pods are gone" eval '[[ $(pods_count m6) == 0 ]]'
    machine_signal m6 agent TERM
    expect_soon 10 "the agent has ended" eval '! machine_spawned m6 agent'
    machine_exec m6 umount /var/lib/shoal
    then_clean
}

_status_has() { [[ $(machine_exec m1 shoal status) == *"node m6: "*"$1"* ]]; }

# Adjusts the ballast each time, because the agent may still be fetching images, or may free space by removing them.
_nearly_full_is_reported() {
    machine_exec m6 sh -c 'spare=$(($(df --output=avail -k /var/lib/shoal | tail -n 1) - 10000))
        if [ "$spare" -lt 0 ]; then truncate -s "$spare"K /var/lib/shoal/ballast
        else head -c "$spare"K /dev/zero >>/var/lib/shoal/ballast; fi'
    _status_has "of the limit on bytes on the data directory"
}

# More changes arrive during the outage than one transaction used to hold.
case_an_agent_recovers_from_a_long_full_disk_without_a_restart() {
    given_disposable_cluster
    machine_exec m6 mount -t tmpfs -o size=64m tmpfs /var/lib/shoal
    machine_agent_start m6 --join "$(machine_address m1)" --token-file /etc/shoal/token
    cluster_await_members m1 6
    expect_soon 20 "the cluster is healthy" machine_exec m1 shoal status --check
    expect_soon 20 "m1 warns about the disk of m6" _nearly_full_is_reported
    expect_fail 1 machine_exec m1 shoal status --check
    machine_exec m1 bash -c 'for number in {1..90}; do
        head -c 700000 /dev/urandom | base64 -w 0 >/tmp/value
        shoal create configmap "large-$number" --from-file /tmp/value || exit
    done' >/dev/null
    expect_soon 20 "m1 reports that m6 cannot write" _status_has "the state cannot be written"
    expect_fail 1 machine_exec m6 shoal create configmap early
    machine_exec m6 mount -o remount,size=500m /var/lib/shoal
    expect_soon 20 "m6 accepts writes" machine_exec m6 shoal create configmap late
    expect_soon 30 "the cluster is healthy again" machine_exec m1 shoal status --check
    machine_exec m6 shoal admin state save /tmp/recovered
    expect_equal "ConfigMaps on its disk" 90 "$(machine_exec m6 shoal restore /tmp/recovered --list | grep -c large-)"
    machine_exec m1 bash -c 'echo late large-{1..90} | xargs -n 50 shoal delete configmap' >/dev/null
    machine_exec m6 shoal leave
    expect_soon 10 "the agent has ended" eval '! machine_spawned m6 agent'
    machine_exec m6 umount /var/lib/shoal
}
