# shellcheck shell=bash
# shellcheck disable=SC2154 # expect_fail sets $output.
# Tests that cases are isolated: the runner clears their output, and its check (state.py) detects each kind of leak.

_event_reasons() { machine_exec "$1" shoal get events -o 'jsonpath={.items[*].reason}'; }

case_a_case_sees_no_output_of_an_earlier_one() {
    local name
    given_cluster
    machine_exec m1 shoal create deployment web --image shoal.example/web:1 --replicas 5
    expect_soon_match 30 "the Events" Started _event_reasons m2
    then_deleted web
    echo earlier-output | tee -a "$(machine_log m1)" >"$MACHINES_DIR/shared/file"
    machine_exec m6 mkdir -p /tmp/kube
    verify_cluster
    clear_earlier_output
    for name in $(cluster_names); do expect_no_match "the Events on $name" Started "$(_event_reasons "$name")"; done
    expect_no_match "the log" earlier-output "$(<"$(machine_log m1)")"
    expect_equal "the shared files" "" "$(ls -A "$MACHINES_DIR/shared")"
    expect_fail 1 machine_exec m6 test -e /tmp/kube
}

case_the_verifier_names_what_a_case_leaves_behind() {
    local leak
    given_cluster
    machine_exec m1 shoal create configmap forgotten
    machine_exec m1 shoal label node m2 disk=ssd
    machine_exec m1 shoal cordon m3
    machine_exec m1 shoal access create guest --role view
    lease m1 POST '' '{"metadata": {"name": "held"}, "spec": {"holderIdentity": "me", "leaseDurationSeconds": 60}}'
    expect_soon 30 "m1 releases the images of earlier cases" _images_are_unused m1
    machine_exec m1 shoal image rm shoal.example/web:2
    machine_exec m2 sh -c 'mkdir /tmp/disk && mount -t tmpfs disk /tmp/disk && nft add table ip extra'
    machine_spawn m6 sleeper sleep 1000
    machine_unheard m6 m1
    machines_part m6
    machine_signal m5 agent KILL
    SHOAL_RESTORE_TIMEOUT=0 expect_fail 1 verify_cluster
    for leak in 'object: ConfigMap default/forgotten' 'object: Node m2 [^ ].*"disk": "ssd"' 'object: Node m3 .*"unschedulable": true' \
        'cluster: credential guest' 'cluster: lease held' 'm2 filesystem: file /tmp/disk' 'm2 filesystem: mount /tmp/disk' \
        'm2 network: table ip extra' 'm6 process: sleep 1000' "m6 network: $(machine_address m1)" 'switch: port-m6 on bridge apart'; do
        expect_match "the report" "left behind: $leak" "$output"
    done
    expect_match "the report" 'missing: m5 process: shoal agent.*missing: m1 image: shoal.example/web:2' "$output"
    discard_cluster
}
