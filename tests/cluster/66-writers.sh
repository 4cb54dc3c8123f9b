# shellcheck shell=bash
# One writer for each volume, and one volume for each claim.

# _writer_pod: prints a pod spec. Its processes hold a lock on the volume and take two seconds to terminate. Each start
# is recorded in the volume as "alone" or "second".
_writer_pod() {
    echo "{volumes: [{name: data, persistentVolumeClaim: {claimName: records}}], containers: [{name: main,
        image: 'shoal.example/busybox:1', volumeMounts: [{name: data, mountPath: /data}], command: [/bin/sh, -c,
        'trap \"sleep 2; rmdir /data/lock; exit\" TERM; if mkdir /data/lock; then echo alone; else echo second; fi >>/data/starts;
        echo \$(cat /data/starts); while :; do sleep 0.1; done']}]}"
}
_writer_claim() { # MODE
    echo "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: records}, spec: {accessModes: [$1], resources: {requests: {storage: 1Mi}}}}"
}
_writer() { # KIND [FIELDS]
    echo "{apiVersion: apps/v1, kind: $1, metadata: {name: writer}, spec: {${2:-} selector: {matchLabels: {app: writer}},
        template: {metadata: {labels: {app: writer}}, spec: $(_writer_pod)}}}"
}
_writer_name() { pods m1 '[.items[] | select(ready) | .metadata.name] | join(" ")'; }
_writer_starts() { machine_exec m1 shoal logs "$(_writer_name)" | sed -n 1p; }
_writer_has_started() { [[ $(_writer_starts | wc -w) == "$1" ]]; }
_expect_start() { # NUMBER WHAT
    expect_soon 30 "$2: the next pod" _writer_has_started "$1"
    expect_no_match "$2: the starts" second "$(_writer_starts)"
}

case_a_pod_waits_for_the_one_that_it_replaces() {
    local node change
    given_cluster
    _writer_claim ReadWriteOnce | machine_exec m1 shoal apply -f -
    expect_match "a rolling update" "Warning: a rolling update of writer" "$(_writer Deployment | machine_exec m1 shoal apply -f - 2>&1)"
    _expect_start 1 "the first"
    await_replication
    for change in 'scale deployment/writer --replicas 2' 'autoscale deployment/writer --max 2' 'rollout restart deployment/writer'; do
        # shellcheck disable=SC2086
        expect_fail 1 machine_exec m2 shoal $change </dev/null
        expect_match "$change" 'SecondWriter: .*add --yes' "$output"
    done
    machine_exec m2 shoal delete pod --all --wait=false
    _expect_start 2 "delete pod"
    machine_exec m2 shoal delete deployment writer --wait=false
    _writer Deployment 'strategy: {type: Recreate},' | machine_exec m2 shoal apply -f -
    _expect_start 3 "delete, then apply"
    await_replication
    machine_exec m3 shoal rollout restart deployment/writer
    _expect_start 4 "Recreate"
    node=$(pods m1 '.items[] | select(ready) | .spec.nodeName')
    machine_exec m1 shoal drain --yes "$node"
    machine_exec m1 shoal uncordon "$node"
    _expect_start 5 "drain"
    machine_exec m2 shoal delete deployment writer --wait=false
    _writer ReplicaSet | machine_exec m2 shoal apply -f -
    _expect_start 6 "another workload"
    await_replication
    machine_exec m2 shoal delete pod --all --wait=false
    _expect_start 7 "a ReplicaSet"
    machine_exec m1 shoal delete replicaset/writer pvc/records
    then_clean
}

_waits_for_volume() { pods m1 '.items[].status' | grep 'is in use by pod first, and its claim is ReadWriteOncePod'; }
_bare_writer() { echo "{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: $(_writer_pod)}" | machine_exec m1 shoal apply -f -; }

case_read_write_once_pod_admits_one_pod() {
    local node
    given_cluster
    _writer_claim ReadWriteOncePod | machine_exec m1 shoal apply -f -
    _bare_writer first
    _expect_start 1 "the first"
    node=$(pods m1 '.items[0].spec.nodeName')
    machine_signal "$node" agent KILL
    cluster_agent_start "$node"
    _bare_writer next
    expect_soon 20 "the next pod says why it waits" _waits_for_volume
    machine_exec m1 shoal delete pod first --wait=false
    _expect_start 2 "after the first"
    machine_exec m1 shoal delete pod/next pvc/records
    then_clean
}

case_a_claim_applied_on_both_sides_of_a_partition_keeps_its_data() {
    local manifest
    given_cluster
    manifest=$(printf '%s\n---\n%s\n' "$(_writer_claim ReadWriteOnce)" "$(_writer Deployment 'strategy: {type: Recreate},')")
    machines_part m5
    # Until both sides know of the partition, m5 may still coordinate these objects, and neither apply is the majority's.
    expect_soon 40 "m1 sees four" _members_are m1 4
    expect_soon 40 "m5 sees one" _members_are m5 1
    machine_exec m1 shoal apply -f - <<<"$manifest"
    _expect_start 1 "the first"
    machine_exec m5 shoal apply -f - <<<"$manifest"
    machines_join m5
    cluster_await_members m1 5
    expect_soon 45 "all agree" digests_agree
    _expect_start 1 "the majority's Deployment keeps its pod"
    expect_equal "volumes" 1 "$(machine_exec m1 shoal get pv -o name | wc -l)"
    machine_exec m1 shoal delete deployment/writer pvc/records
    then_clean
}
