# shellcheck shell=bash
# Snapshots of volumes in use: consistency, hooks, schedules and failures.

# The pod writes the same number to the PVCs "left" and "right", in that order.
apply_two_volumes() { # [ANNOTATIONS OF left]
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: left, annotations: {${1:-}}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: right}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: writer}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: writer}}
  template:
    metadata:
      labels: {app: writer}
      annotations:
        shoal.dev/pre-snapshot-command: 'echo pre >>/left/hooks; [ ! -e /left/pre ] || . /left/pre'
        shoal.dev/post-snapshot-command: '["/bin/sh", "-c", "echo post >>/left/hooks"]'
    spec:
      terminationGracePeriodSeconds: 0
      volumes:
      - {name: left, persistentVolumeClaim: {claimName: left}}
      - {name: right, persistentVolumeClaim: {claimName: right}}
      containers:
      - name: main
        image: shoal.example/busybox:1
        command: [/bin/sh, -c, 'while :; do echo >>/left/count; echo >>/right/count; usleep 2000; done']
        volumeMounts: [{name: left, mountPath: /left}, {name: right, mountPath: /right}]
YAML
    await_ready m1 1
    expect_soon 20 "the PVCs are bound" eval 'pvc_is_bound left && pvc_is_bound right'
}

# pvc_directory PVC: prints the volume's directory on the host.
pvc_directory() {
    local -a place
    read -ra place < <(machine_exec m1 shoal get pvc "$1" -o json | jq -r '"\(.status.shoal.node) \(.spec.volumeName)"')
    printf '%s/disk/var-lib-shoal/volumes/%s/data' "$(machine_dir "${place[0]}")" "${place[1]}"
}
pvc_is_bound() { [[ $(machine_exec m1 shoal get pvc "$1" -o json | jq -r .status.phase) == Bound ]]; }
hooks_were() { [[ $(xargs <"$1/hooks") == "$2" ]]; } # DIRECTORY WORDS
has_snapshot_problem() { [[ $(machine_exec m2 shoal status || true) =~ $1 ]]; }
snapshot_ids() { machine_exec m3 shoal volume snapshots "$1" -o json | jq -r '[.items[].id] | join(" ")'; }
snapshot_ids_match() { [[ $(snapshot_ids "$1") =~ $2 ]]; }

case_the_post_hook_runs_after_a_snapshot_and_after_a_failure() {
    local left
    given_cluster
    apply_two_volumes
    left=$(pvc_directory left)
    machine_exec m1 shoal volume snapshot left good
    expect_equal "the hooks that the copy has seen" pre "$(<"$(pvc_directory good)/hooks")"
    echo 'echo busy >&2; exit 3' >"$left/pre"
    expect_fail 1 machine_exec m1 shoal volume snapshot left bad
    expect_match "the error" "pre-snapshot hook of pod writer-.* exited with code 3: busy" "$output"
    expect_soon 30 "both post hooks" hooks_were "$left" "pre post pre post"
    expect_soon 30 "the problem" has_snapshot_problem "snapshot of PVC default/left: the pre-snapshot hook"
    machine_exec m1 shoal delete deployment/writer pvc/left pvc/right pvc/good
    then_clean
}

case_the_volumes_of_a_pod_are_cloned_at_one_instant() {
    local name lead
    given_cluster
    apply_two_volumes
    head -c 50M /dev/urandom >"$(pvc_directory left)/large"
    for name in left right; do
        printf -- '---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s-copy}, spec: {accessModes: [ReadWriteOnce],
            resources: {requests: {storage: 10Mi}}, dataSource: {kind: PersistentVolumeClaim, name: %s}}}\n' "$name" "$name"
    done | machine_exec "$(pods m1 '.items[0].spec.nodeName')" shoal apply -f -
    expect_soon 60 "the copies" eval 'pvc_is_bound left-copy && pvc_is_bound right-copy'
    lead=$(($(wc -l <"$(pvc_directory left-copy)/count") - $(wc -l <"$(pvc_directory right-copy)/count")))
    expect_match "the lead of the first volume" '^[01]$' "$lead"
    machine_exec m1 shoal delete deployment/writer pvc/left pvc/right pvc/left-copy pvc/right-copy
    then_clean
}

case_the_post_hook_runs_after_a_timeout_and_after_the_agent_stops() {
    local left node signal expected=''
    given_cluster
    apply_two_volumes
    left=$(pvc_directory left) node=$(pods m1 '.items[0].spec.nodeName')
    for signal in KILL TERM; do
        echo 'rm /left/pre; exec sleep 1000' >"$left/pre"
        machine_exec m1 shoal apply -f - <<<"{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: ${signal,,}}, spec: {
            accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}, dataSource: {kind: PersistentVolumeClaim, name: left}}}"
        expect_soon 30 "the pre hook" test ! -e "$left/pre"
        machine_signal "$node" agent "$signal"
        cluster_agent_start "$node"
        expect_soon 60 "the copy" pvc_is_bound "${signal,,}"
        expected+="${expected:+ }pre post pre post"
        expect_soon 30 "the hooks after SIG$signal, $expected" hooks_were "$left" "$expected"
    done
    echo 'exec sleep 1000' >"$left/pre"
    machine_exec "$node" shoal annotate pod "$(pods m1 '.items[0].metadata.name')" shoal.dev/snapshot-hook-timeout=2s
    expect_fail 1 machine_exec "$node" shoal volume snapshot left slow
    expect_match "the error" "pre-snapshot hook .* timed out" "$output"
    expect_soon 30 "the post hook" hooks_were "$left" "$expected pre post"
    machine_exec m1 shoal delete deployment/writer pvc/left pvc/right pvc/kill pvc/term
    then_clean
}

case_slow_post_hooks_are_left_to_the_next_agent() {
    local left node pod
    given_cluster
    apply_two_volumes
    left=$(pvc_directory left) node=$(pods m1 '.items[0].spec.nodeName')
    machine_exec m1 shoal scale deployment/writer --replicas 5 --yes
    await_ready m1 5
    for pod in $(pods m1 '.items[].metadata.name'); do
        machine_exec "$node" shoal annotate pod "$pod" --overwrite shoal.dev/post-snapshot-command='hostname >>/left/posts; exec sleep 1000'
    done
    machine_exec m1 shoal apply -f - <<<"{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: copy}, spec: {
        accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}, dataSource: {kind: PersistentVolumeClaim, name: left}}}"
    expect_soon 30 "the first post hook" test -s "$left/posts"
    machine_exec "$node" shoal delete pvc/copy
    machine_signal "$node" agent TERM
    expect_soon 90 "the agent exits" eval "! machine_spawned $node agent"
    expect_match "the hooks before the agent stopped" '^[1-4]$' "$(wc -l <"$left/posts")"
    cluster_agent_start "$node"
    expect_soon 30 "the other hooks" eval "((\$(sort -u '$left/posts' | wc -l) == 5))"
    machine_exec m1 shoal delete deployment/writer pvc/left pvc/right
    then_clean
}

case_a_move_keeps_the_scheduled_snapshots() {
    local home away ids orphan
    given_disposable_cluster
    apply_two_volumes 'shoal.dev/snapshot-schedule: "0 0 1 1 *"'
    expect_soon 60 "the first snapshot" snapshot_ids_match left '^[0-9a-f]{8}'
    machine_exec m1 shoal annotate pvc left --overwrite shoal.dev/snapshot-schedule=
    ids=$(snapshot_ids left) home=$(pods m1 '.items[0].spec.nodeName')
    away=$(cluster_names | grep -vx "$home" | sed -n 1p)
    machine_exec m1 shoal volume move left "$away"
    expect_soon 60 "the old copy is listed" eval 'machine_exec m1 shoal volume list | grep "has its snapshots"'
    machine_exec m1 shoal volume move left "$home"
    expect_soon 60 "only that copy is kept" eval 'machine_exec m1 shoal volume list -o json | jq -e ".orphans | length == 1"'
    orphan=$(machine_exec m1 shoal volume list -o json | jq -r '.orphans[0].volume')
    machine_exec m1 shoal volume adopt "$orphan" old
    expect_equal "its snapshots" "$ids" "$(snapshot_ids old)"
    machine_exec m1 shoal volume snapshot old restored --from "$ids"
}

case_scheduled_snapshots_expire_and_are_restored() {
    local left first second
    given_cluster
    apply_two_volumes 'shoal.dev/snapshot-schedule: "* * * * *", shoal.dev/snapshot-keep: "2"'
    left=$(pvc_directory left)
    expect_soon 60 "the first snapshot" snapshot_ids_match left '^[0-9a-f]{8}'
    first=$(snapshot_ids left)
    head -c 20M /dev/urandom >"$left/large"
    expect_soon 200 "the first snapshot expires" eval "snapshot_ids_match left '^[0-9a-f]{8} [0-9a-f]{8}$' && ! snapshot_ids_match left ${first%% *}"
    machine_exec m1 shoal annotate pvc left --overwrite shoal.dev/snapshot-schedule=
    second=$(snapshot_ids left)
    expect_equal "the last snapshot is incremental" true \
        "$(machine_exec m2 shoal volume snapshots left -o json | jq '.items[1] | .sizeBytes > 20e6 and .addedBytes < 1e6')"
    mv -- "$left/large" "$left/moved"
    machine_exec m2 shoal volume snapshot left restored --from "${second##* }"
    cmp -- "$left/moved" "$(pvc_directory restored)/large"
    expect_fail 1 machine_exec m2 shoal volume snapshot left expired --from "${first%% *}"
    expect_match "the error" "has no snapshot" "$output"
    machine_exec m1 shoal annotate pvc left --overwrite shoal.dev/snapshot-keep=0
    expect_soon 60 "the snapshots are removed" snapshot_ids_match left '^$'
    expect_soon 30 "their space is free" eval "((\$(du -sk '$left/../snapshots' | cut -f1) < 4000))"
    machine_exec m1 shoal delete deployment/writer pvc/left pvc/right pvc/restored
    then_clean
}
