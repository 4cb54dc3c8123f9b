# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2030,SC2031 # Conditions are passed to expect_soon as strings.
# Images that are loaded after their pods are created, and reading logs through any node.

case_a_missing_image_is_said_and_starts_when_it_arrives() {
    local tag=late-$RANDOM
    given_cluster
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: late}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - {name: main, image: 'shoal.example/$tag:1', imagePullPolicy: IfNotPresent, command: [/bin/sleep, '1000']}
YAML
    expect_soon 10 "describe names the image" eval "machine_exec m2 shoal describe pod late | grep -E 'Err(ImageNeverPull|ImagePull)|ImagePullBackOff|not present'"
    expect_match "describe" "$tag" "$(machine_exec m2 shoal describe pod late)"
    rm -f -- "$MACHINES_DIR/$tag.tar"
    skopeo --insecure-policy copy -q "docker-archive:$SHOAL_CACHE/images/busybox-1.tar" \
        "docker-archive:$MACHINES_DIR/$tag.tar:shoal.example/$tag:1"
    cluster_load_image "$MACHINES_DIR/$tag.tar"
    await_ready m1 1
    await_replication
    expect_match "the image that runs" "^shoal.example/$tag@sha256:[0-9a-f]{64}\$" \
        "$(pods m2 '.items[0].status.containerStatuses[0].imageID')"
    expect_match "images" "shoal.example/$tag:1" "$(machine_exec m3 shoal image list)"
    machine_exec m1 shoal delete pod late
    remove_added_images
}

case_a_broken_image_archive_is_refused() {
    given_cluster
    head -c 300000 "$SHOAL_CACHE/images/web-1.tar" >"$MACHINES_DIR/shared/torn.tar"
    expect_fail 1 machine_exec m1 shoal image load "$MACHINES_DIR/shared/torn.tar"
    expect_match "what it says" 'torn.tar' "$output"
    head -c 300000 /dev/urandom >"$MACHINES_DIR/shared/noise.tar"
    expect_fail 1 machine_exec m1 shoal image load "$MACHINES_DIR/shared/noise.tar"
    then_clean
}

case_logs_come_from_any_peer_and_can_be_followed() {
    local node asker lines count
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: counter}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [/bin/sh, -c, 'echo to-stderr >&2; i=1; while :; do echo line $i; i=$((i+1)); sleep 0.1; done']
YAML
    await_ready m1 1
    node=$(pods m1 '.items[0].spec.nodeName')
    asker=m1
    [[ $node != m1 ]] || asker=m2
    expect_soon 10 "$asker shows the log of the pod on $node" eval "machine_exec $asker shoal logs counter | grep -x 'line 5'"
    expect_log "log" to-stderr "$asker" counter -c main
    machine_spawn "$asker" follow shoal logs -f counter
    expect_soon 20 "the log is followed" grep -x 'line 5' "$(machine_log "$asker" follow)"
    count=$(($(grep -c '^line ' "$(machine_log "$asker" follow)") + 20))
    expect_soon 30 "later lines arrive" grep -x "line $count" "$(machine_log "$asker" follow)"
    machine_signal "$asker" follow KILL
    lines=$(grep '^line ' "$(machine_log "$asker" follow)")
    expect_equal "followed lines have no gap" "$(seq -f 'line %g' "$(wc -l <<<"$lines")")" "$lines"
    expect_fail 1 machine_exec m1 shoal logs nosuchpod
    machine_exec m1 shoal delete pod counter
    then_clean
}

# Three pods with four containers each count to 300. Their lines are merged into one log in timestamp order.
case_logs_of_a_workload_come_as_one() {
    local pod
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: apps/v1
kind: Deployment
metadata: {name: choir}
spec:
  replicas: 3
  selector: {matchLabels: {app: choir}}
  template:
    metadata: {labels: {app: choir}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - {name: main, image: shoal.example/busybox:1, command: [/bin/sh, -c, 'i=0; while [ $i -lt 300 ]; do i=$((i+1)); echo line $i; done; exec sleep 1000']}
      - {name: other, image: shoal.example/busybox:1, command: [/bin/sh, -c, 'echo low voice; exec sleep 1000']}
YAML
    await_ready m1 3
    expect_soon 20 "all lines of all pods" eval '[[ $(machine_exec m2 shoal logs deployment/choir -c main | grep -c "^\[pod/choir-.*/main\] line [0-9]*$") == 900 ]]'
    expect_soon_equal 20 "lines of both containers" 903 eval 'machine_exec m3 shoal logs deploy/choir | wc -l'
    machine_exec m3 shoal logs deploy/choir --timestamps --prefix=false >"$MACHINES_DIR/shared/merged"
    expect_equal "lines with timestamps" 903 "$(wc -l <"$MACHINES_DIR/shared/merged")"
    LC_ALL=C sort -c -k1,1 "$MACHINES_DIR/shared/merged"
    expect_soon_equal 20 "the last of each" 3 eval 'machine_exec m4 shoal logs -l app=choir -c main --tail 1 | grep -c "line 300$"'
    expect_fail 1 machine_exec m4 shoal logs -l app=choir --max-log-requests 5
    expect_match "too many" "6 containers match" "$output"
    # A followed log picks up new pods, and the logs of deleted pods stay readable.
    machine_spawn m5 follow shoal logs -f deployment/choir -c other
    expect_soon 20 "three are followed" eval '[[ $(grep -c "low voice" "$(machine_log m5 follow)") == 3 ]]'
    pod=$(pods m1 '.items[0].metadata.name')
    machine_exec m1 shoal delete pod "$pod"
    expect_soon 30 "a new one joins" eval '[[ $(grep -c "low voice" "$(machine_log m5 follow)") == 4 ]]'
    expect_equal "the log of one that is gone" "line 300" "$(final_log m2 "$pod" -c main --tail 1)"
    expect_soon 20 "its lines are in the history" eval '[[ $(machine_exec m3 shoal logs deployment/choir -c other --since 1h) == *"$pod/other] low voice"* ]]'
    kubectl_start "${KUBECTL:-}"
    expect_equal "and by the API" "low voice" "$(k m3 get --raw "/api/v1/namespaces/default/pods/$pod/log?container=other")"
    expect_soon_equal 20 "kubectl, all pods" 3 eval 'k m4 logs -l app=choir -c other --prefix | grep -c "low voice"'
    expect_equal "kubectl, since a time" "" "$(k m4 logs deployment/choir -c other --since-time="$(date -u -d '+1 hour' +%FT%TZ)" | grep -v ^Found)" # The log is final.
    machine_exec m5 bash -c 'kill $(cat /run/follow.pid)'
    machine_exec m1 shoal delete deployment choir
    then_clean
}
