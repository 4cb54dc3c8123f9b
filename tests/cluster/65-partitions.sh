# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2030,SC2031 # Conditions are passed to expect_soon as strings.
# Network partitions. Each side keeps serving and accepts applies. After the partition heals, all nodes have identical
# state, losing writes are reported, and deleted objects stay deleted.

# The time allowed for convergence. It typically takes 1 to 8 s, but much longer on a busy host with two CPUs.
merge_s=45

# put_namespace VIA NAME NOTE: writes through that machine, and fails unless the write is accepted immediately.
put_namespace() {
    printf 'apiVersion: v1\nkind: Namespace\nmetadata:\n  name: %s\n  annotations:\n    note: "%s"\n' "$2" "$3" |
        machine_exec "$1" timeout 10 shoal apply -f -
}
# held_config_map FINALIZER
held_config_map() { say "{apiVersion: v1, kind: ConfigMap, metadata: {name: held, finalizers: [$1]}}"; }
# root_workload NAME TAG
root_workload() {
    say "{apiVersion: apps/v1, kind: Deployment, metadata: {name: $1, namespace: trusted}, spec: {replicas: 0, selector: {matchLabels: {a: $1}},
        template: {metadata: {labels: {a: $1}}, spec: {hostPID: true, containers: [{name: main, image: 'shoal.example/busybox:$2'}]}}}}"
}
# note VIA NAME: prints the namespace's note, or nothing if the namespace does not exist there.
note() { machine_exec "$1" shoal get namespace "$2" -o json 2>/dev/null | jq -r '.metadata.annotations.note'; }

# digests: prints the distinct digests of the machines' state and live members, one per line.
digests() {
    local name
    for name in $(cluster_names); do
        machine_exec "$name" shoal gossip status -o json | jq -r '.digest + " " + .view'
    done | sort -u
}
# objects VIA: prints every object with its UID and version, and every pod with its node. Converged nodes print the
# same.
objects() {
    machine_exec "$1" shoal get namespaces,deployments -A -o json | jq -rS '.items[].metadata | [.namespace, .name, .uid, .resourceVersion, .annotations.note] | @tsv'
    pods_table "$1" | cut -f 1,2
}

# Waits until all nodes see each other, have the same state, and return the same objects.
then_all_agree() {
    local name
    for name in $(cluster_names); do
        expect_soon "$merge_s" "$name sees five" _members_are "$name" 5
    done
    expect_soon "$merge_s" "one digest on all machines" eval '[[ $(digests | wc -l) == 1 ]]'
    # Surplus pods may still be stopping, so two listings can differ only because one was taken later.
    for name in $(cluster_names); do
        await "$merge_s" _same_objects m1 "$name" || expect_equal "the objects of m1 and $name" "$(objects m1)" "$(objects "$name")"
    done
}
_same_objects() { [[ $(objects "$1") == "$(objects "$2")" ]]; }

# conflicts_lost: prints the total number of losing writes that the nodes have reported.
# deaths: prints the total number of members that they have declared dead.
conflicts_lost() { _sum_of conflictsLost; }
deaths() { _sum_of deathsDeclared; }
_sum_of() {
    local name
    for name in $(cluster_names); do machine_exec "$name" shoal gossip status -o json; done | jq -s "[.[].protocol.$1] | add"
}

# ready_on VIA NODE...: prints the number of Ready pods on these nodes.
ready_on() {
    local nodes
    nodes=$(printf '"%s",' "${@:2}")
    pods "$1" "[.items[] | select(ready and (.spec.nodeName | IN(${nodes%,})))] | length"
}

# record_ready FILE VIA...: repeatedly appends the number of Ready replicas that each node sees, until FILE.stop exists.
record_ready() {
    local file=$1 name
    shift
    while [[ ! -e $file.stop ]]; do
        for name in "$@"; do printf '%s %s\n' "$name" "$(pods_ready "$name")" >>"$file"; done
    done
}

case_both_sides_of_a_partition_work_and_become_one() {
    local before recorder seen=$MACHINES_DIR/ready-seen
    given_cluster
    impatient_web | machine_exec m1 shoal apply -f -
    await_ready m1 10
    put_namespace m1 doomed 'before'
    put_namespace m1 shared 'before'
    put_namespace m1 trusted 'before'
    root_workload old 1 | machine_exec m1 shoal apply -f -
    held_config_map example.com/hold | machine_exec m1 shoal apply -f -
    machine_exec m1 shoal delete configmap held --wait=false
    expect_soon 10 "all have it" eval '[[ $(note m5 doomed) == before && $(note m5 shared) == before ]]'
    before=$(conflicts_lost)
    expect_soon 60 "all five vote" eval '[[ $(voters m1) == 5 && $(voters m4) == 5 ]]'
    await_replication
    machines_part m1 m2
    expect_soon 40 "m1 sees two" _members_are m1 2
    expect_soon 40 "m4 sees three" _members_are m4 3

    # Both sides keep serving, and accept conflicting writes.
    put_namespace m1 only-left 'left'
    put_namespace m4 only-right 'right'
    put_namespace m4 shared 'right'
    put_namespace m1 shared 'left'
    put_namespace m5 made-twice 'right'
    put_namespace m2 made-twice 'left'
    expect_fail 1 machine_exec m1 shoal delete namespace only-left
    expect_fail 1 machine_exec m1 shoal node remove m5
    expect_fail 1 machine_exec m1 shoal node unban m5
    expect_match "a write that has no coordinator" "majority of the voters" "$output"
    expect_fail 1 machine_exec m1 shoal image rm shoal.example/any:1
    expect_match "the removal of an image" "majority of the voters" "$output"
    expect_fail 1 machine_exec m1 shoal label node m1 side=left
    expect_match "a node's label" "majority of the voters" "$output"
    expect_match "a login" "majority of the voters" \
        "$(machine_exec m1 curl -sS -X POST --unix-socket /run/shoal/shoal.sock http://shoal/shoal/v1/session)"
    expect_fail 1 machine_exec m1 shoal image load -n default - <"$SHOAL_CACHE/images/busybox-1.tar"
    expect_match "a namespace's image" "majority of the voters" "$output"
    machine_exec m1 shoal cordon m2
    machine_exec m1 shoal uncordon m2
    # Neither of these could be undone if it lost.
    expect_fail 1 eval 'held_config_map "" | machine_exec m1 shoal apply -f -'
    expect_match "the last finalizer" "majority of the voters" "$output"
    expect_fail 1 machine_exec m1 shoal apply -f - <<<"{apiVersion: batch/v1, kind: Job, metadata: {name: once}, spec: {backoffLimit: 0,
        template: {spec: {restartPolicy: Never, containers: [{name: main, image: 'shoal.example/busybox:1'}]}}}}"
    expect_match "a Job without retries" "majority of the voters" "$output"
    # The majority may have confined the namespace, and admitted a tenant.
    expect_fail 1 machine_exec m1 shoal apply -f - <<<"$(root_workload new 1)"
    expect_match "a new privilege" "majority of the voters" "$output"
    expect_fail 1 machine_exec m1 shoal apply -f - <<<"{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: wide},
        roleRef: {kind: ClusterRole, name: view}, subjects: [{kind: ServiceAccount, namespace: trusted, name: default}]}"
    expect_match "rights outside a namespace" "majority of the voters" "$output"
    root_workload old 2 | machine_exec m1 shoal apply -f -
    held_config_map '' | machine_exec m4 shoal apply -f -
    machine_exec m4 shoal delete namespace doomed
    put_namespace m1 doomed 'edited after its deletion'
    # Each side runs ten replicas. Without the toleration, the minority would first wait for a minute.
    expect_soon 60 "ten on the left" eval '[[ $(ready_on m1 m1 m2) == 10 ]]'
    expect_soon 60 "ten on the right" eval '[[ $(ready_on m4 m3 m4 m5) == 10 ]]'

    rm -f "$seen" "$seen.stop"
    record_ready "$seen" m1 m4 &
    recorder=$!
    machines_join m1 m2
    then_all_agree
    expect_soon 60 "ten pods and no more" eval '[[ $(pods_count m1) == 10 && $(pods_ready m1) == 10 && $(pods_count m4) == 10 ]]'
    : >"$seen.stop"
    wait "$recorder"
    # A node ignores the pods of a member that it still considers dead, so a sample counts only if neither side sees
    # ten.
    expect_equal "moments with fewer than ten Ready while the surplus went" '' \
        "$(awk '{ ready[$1] = $2 } NR > 1 && ready["m1"] < 10 && ready["m4"] < 10' "$seen")"

    then_all_agree
    expect_equal "the left side's own" left "$(note m5 only-left)"
    expect_equal "the right side's own" right "$(note m1 only-right)"
    expect_equal "the majority's edit stands" right "$(note m1 shared)"
    expect_equal "the majority's creation stands" right "$(note m1 made-twice)"
    expect_equal "what was deleted, on the side that edited it" '' "$(note m1 doomed)"
    (($(conflicts_lost) >= before + 2)) || fail "losers are not reported: $before before, $(conflicts_lost) now"
    grep -q 'ConflictLost: the write of namespaces//\?shared' "$(machine_dir m1)"/../*/log/agent.log || fail "no log names the loser"
    then_namespaces_deleted only-left only-right trusted shared made-twice
    then_deleted web
}

case_a_machine_that_is_not_heard_works_on_and_comes_back() {
    given_cluster
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_ready m1 10
    machine_unheard m5 m1 m2 m3 m4
    expect_soon 40 "the others give m5 up" _members_are m1 4
    await_ready m1 10 m5 40
    put_namespace m5 from-the-unheard 'm5'
    put_namespace m1 from-the-others 'm1'
    expect_match "pods of m5 as it sees them itself" '^[0-9]+$' "$(ready_on m5 m5)"
    expect_equal "m5's write, at itself" m5 "$(note m5 from-the-unheard)"
    machine_heard m5 m1 m2 m3 m4
    then_all_agree
    await_ready m1 10 '' 60
    expect_equal "m5's write" m5 "$(note m2 from-the-unheard)"
    expect_equal "the others' write" m1 "$(note m5 from-the-others)"
    then_namespaces_deleted from-the-unheard from-the-others
    then_deleted web
}

# m1 and m2 cannot reach m4 and m5, but m3 reaches all of them. No node is declared dead, and m3 relays the updates.
case_a_bridge_between_two_sides_keeps_them_one() {
    local before pods_before
    given_cluster
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_spread m1 10
    pods_before=$(pods_table m1)
    machine_unheard m1 m4 m5
    machine_unheard m2 m4 m5
    machine_unheard m4 m1 m2
    machine_unheard m5 m1 m2
    before=0
    for round in 1 2 3 4 5; do
        put_namespace m1 "left-$round" "$round"
        put_namespace m5 "right-$round" "$round"
        expect_soon 20 "the right side has the left side's update" eval '[[ $(note m5 left-'"$round"') == '"$round"' ]]'
        expect_soon 20 "the left side has the right side's update" eval '[[ $(note m1 right-'"$round"') == '"$round"' ]]'
    done
    machine_heard m1 m4 m5
    machine_heard m2 m4 m5
    machine_heard m4 m1 m2
    machine_heard m5 m1 m2
    then_all_agree
    expect_soon 30 "the pods are where they were" eval '[[ $(pods_table m1) == "$pods_before" ]]'
    then_namespaces_deleted left-{1..5} right-{1..5}
    then_deleted web
}

case_a_network_that_flaps_every_three_seconds_loses_nothing() {
    local round
    given_cluster
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_ready m1 10
    for round in 1 2 3; do
        machines_part m1 m2
        put_namespace m1 "flap-left-$round" "$round"
        put_namespace m4 "flap-right-$round" "$round"
        sleep 3 # this sets the duration of the fault; it does not wait for a condition
        machines_join m1 m2
        put_namespace m2 "flap-again-$round" "$round"
        sleep 3 # and this the time until the next fault
    done
    then_all_agree
    for round in 1 2 3; do
        expect_equal "writes of round $round" "$round $round $round" \
            "$(note m5 "flap-left-$round") $(note m1 "flap-right-$round") $(note m3 "flap-again-$round")"
    done
    await_ready m1 10 '' 60
    then_namespaces_deleted flap-{left,right,again}-{1..3}
    then_deleted web
}

then_namespaces_deleted() {
    local name
    for name in "$@"; do machine_exec m1 shoal delete namespace "$name" >/dev/null; done
    expect_soon 30 "one digest on all machines" eval '[[ $(digests | wc -l) == 1 ]]'
    for name in "$@"; do expect_equal "$name after its deletion" '' "$(note m5 "$name")"; done
}
