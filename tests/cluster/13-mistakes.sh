# shellcheck shell=bash
# shellcheck disable=SC2154 # expect_fail sets $output.
# The mistakes of a new user get a response that names the fix.

_join_from_spare() { machine_exec m6 timeout 60 shoal agent --join "$1" --token-file /etc/shoal/token; }

case_a_join_at_the_api_names_the_right_port() {
    given_cluster
    expect_fail 1 _join_from_spare m1:6443
    expect_match "the advice" "port 7600, so use --join $(machine_address m1)" "$output"
    expect_no_match "the advice" token "$output"
    expect_fail 2 machine_exec m6 shoal install --join https://m1:6443
    expect_match "the advice" 'not a URL.*use --join m1' "$output"
    reset_spare
}

case_missing_capabilities_are_named() {
    local command
    given_cluster
    for command in doctor agent; do
        expect_fail 1 machine_exec m6 timeout 60 setpriv --bounding-set -sys_admin,-net_admin shoal "$command"
        expect_match "$command" '\(CAP_SYS_ADMIN, CAP_NET_ADMIN\).*--privileged' "$output"
        expect_no_match "$command" 'reboot|modprobe' "$output"
    done
}

# _run_alone SCRIPT: runs the script while m6 is a cluster of its own.
_run_alone() {
    machine_agent_start m6
    cluster_await_agent m6
    machine_exec m6 sh -ec "$1"
    machine_signal m6 agent TERM
    machine_exec m6 flock -w 60 /var/lib/shoal/lock true
}

case_an_agent_that_ran_alone_joins_only_if_it_is_empty() {
    local volume=/var/lib/shoal/volumes/pvc-00000000-0000-4000-8000-000000000001
    given_disposable_cluster
    _run_alone 'shoal kubeconfig >/dev/null; shoal create secret generic kept --from-literal a=b
        shoal create deployment tried --image missing:1; shoal delete deployment tried'
    expect_fail 1 _join_from_spare m1
    expect_match "with an object" 'different clusters.*secrets/default/kept' "$output"
    _run_alone 'shoal get secret kept -o yaml | grep Yg==; shoal delete secret kept'
    machine_exec m6 mkdir -p "$volume/data"
    expect_fail 1 _join_from_spare m1
    expect_match "with a volume" 'different clusters.*the volume pvc-' "$output"
    machine_exec m6 rm -r "$volume"
    # A pipe can be read only once.
    machine_spawn m6 agent bash -c 'exec shoal agent --join m1 --token-file - < <(cat /etc/shoal/token)'
    cluster_await_members m1 6
    cluster_await_agent m6
    machine_signal m6 agent TERM
    cluster_agent_start m6
    cluster_await_members m1 6
    expect_equal "the old files" 'key ring state.mdb' "$(machine_exec m6 sh -c 'ls /var/lib/shoal/cluster-*' | xargs)"
    machine_exec m6 shoal apply -f - <<<'{apiVersion: v1, kind: Pod, metadata: {name: joined},
        spec: {nodeName: m6, containers: [{name: web, image: "shoal.example/web:1"}]}}'
    await_ready m1 1
    await_pages
}

_set_service_ports() { machine_exec m1 shoal patch service web --type merge -p "{\"spec\": {\"ports\": [$1]}}"; }
_service_conditions() { machine_exec m2 shoal describe service web | grep -c Problem || true; }

case_a_closed_target_port_is_reported() {
    given_cluster
    machine_exec m1 shoal create deployment web --image shoal.example/web:1 --replicas 2
    machine_exec m1 shoal expose deployment/web --port 80
    expect_soon_match 60 "the problem" 'service/web.*nothing listens on port 80 \(open: 8080\)' machine_exec m2 shoal status
    expect_no_match "the summary" 'All is well' "$(machine_exec m2 shoal status)"
    _set_service_ports '{"name": "a", "port": 80}, {"name": "b", "port": 8080}'
    expect_soon_match 30 "a note" 'nothing listens' eval 'machine_exec m2 shoal status -o json | jq .notes'
    _set_service_ports '{"port": 80, "targetPort": 8080}'
    expect_soon_equal 30 "the problems" 0 _service_conditions
    machine_exec m1 shoal delete deployment/web service/web
    then_clean
}

# _up_slow SCRIPT [OPTION...]: nothing ever listens on the first port.
_up_slow() {
    jq -n --arg script "$1" '{name: "slow", services: {web: {image: "shoal.example/busybox:1", stop_grace_period: "1s",
        command: ["sh", "-c", $script], ports: ["8082:5678", "8081:80"]}}}' >"$MACHINES_DIR/shared/compose.yaml"
    machine_exec m1 shoal up -f "$MACHINES_DIR/shared/compose.yaml" "${@:2}"
}
_slow_responds() { machine_exec m6 curl -sSf -m 10 -o /dev/null http://m2:8081/etc/passwd; }

case_up_keeps_the_old_pod_until_the_new_one_listens() {
    local update
    given_cluster
    _up_slow 'httpd -f -p 80'
    expect_soon 30 "the first response" _slow_responds
    _up_slow 'sleep 6; httpd -f -p 80' &
    update=$!
    while kill -0 "$update" 2>/dev/null; do
        _slow_responds
        sleep 0.2 # The interval between requests.
    done
    wait "$update"
    expect_fail 1 _up_slow 'httpd -f -p 127.0.0.1:80' --timeout 10s
    expect_match "the reason" 'not ready: nothing listens on port .*80 on localhost only' "$output"
    _slow_responds
    machine_exec m1 shoal down -f "$MACHINES_DIR/shared/compose.yaml"
    then_clean
}
