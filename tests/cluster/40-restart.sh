# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2030,SC2031 # Conditions are passed to expect_soon as strings.
# Containers are unaffected when their agent crashes, restarts or is upgraded.

case_containers_outlive_their_agent_and_are_adopted() {
    local node before address pod
    given_cluster
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_spread m1 10
    await_pages
    read -r pod node address _ < <(pods_table m1)
    before=$(container_pids "$node")
    expect_match "container processes of $node" '[0-9]' "$before"
    machine_signal "$node" agent KILL
    expect_match "page while no agent runs" "version 1" "$(page "$node" "$address")"
    cluster_agent_start "$node"
    expect_soon 10 "the pods of $node are listed" eval "[[ \$(pods $node '[.items[] | select(ready)] | length') == 10 ]]"
    expect_equal "container processes" "$before" "$(container_pids "$node")"
    expect_soon_match 20 "the agent's log" '[Aa]dopt' tail -n 50 "$(machine_log "$node")"
    expect_equal "restarts" 0 "$(pods m1 '[.items[] | restarts] | add')"
    then_deleted web
}

# traces_of NAME: prints the agent's processes, cgroups and bridge on that machine. Files are not included.
traces_of() {
    machine_pids "$1" | while read -r pid; do tr '\0' ' ' <"/proc/$pid/cmdline" 2>/dev/null || true; done | grep -o 'shoal [a-z-]*' || true
    find "${_cgroup_roots[0]}/shoal/$MACHINES_RUN/$1" -mindepth 1 -type d -printf '%P\n'
    machine_exec "$1" ip -brief link show type bridge
}

# _api_nodes NAME: prints the nodes that answer four connections from that machine to the Service "kubernetes".
_api_nodes() {
    machine_exec "$1" bash -c 'for _ in 1 2 3 4; do
        openssl s_client -connect 10.96.0.1:443 </dev/null 2>/dev/null | openssl x509 -noout -ext subjectAltName || echo DNS:none,
    done' | grep -oE 'DNS:(m[0-9]+|none),' | tr -d , | cut -d: -f2 | sort -u | xargs
}

case_an_agent_that_ends_takes_what_holds_no_pod_with_it() {
    local before pids
    given_cluster
    machine_signal m2 agent TERM
    expect_soon 10 "nothing of m2's agent is left" eval '[[ -z $(traces_of m2) ]]'
    cluster_agent_start m2
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_spread m1 10
    await_pages
    before=$(container_pids m2)
    expect_match "container processes of m2" '[0-9]' "$before"
    expect_soon_equal 20 "the API that the pods of m2 use" m2 _api_nodes m2
    machine_signal m2 agent TERM
    expect_soon 10 "the agent has ended" eval '! machine_spawned m2 agent'
    expect_equal "container processes" "$before" "$(container_pids m2)"
    expect_match "traces" 'shoal0' "$(traces_of m2)"
    expect_match "the API that they use without their agent" '^(m[13-9] ?)+$' "$(_api_nodes m2)"
    # A node that has already joined must start even if its token was deleted.
    mv "$(machine_dir m2)/disk/etc-shoal/token" "$(machine_dir m2)/disk/etc-shoal/away"
    cluster_agent_start m2
    mv "$(machine_dir m2)/disk/etc-shoal/away" "$(machine_dir m2)/disk/etc-shoal/token"
    await_ready m1 10
    expect_soon 10 "they use their own node again" eval '[[ $(_api_nodes m2) == m2 ]]'
    then_deleted web
}

case_clients_that_reconnect_do_not_delay_the_exit_of_an_agent() {
    given_cluster
    machine_spawn m2 watchers python3 -Suc 'import contextlib, socket, threading
def watch():
    with contextlib.suppress(FileNotFoundError, ConnectionRefusedError):
        while True:
            with socket.socket(socket.AF_UNIX) as agent, contextlib.suppress(BrokenPipeError, ConnectionResetError):
                agent.connect("/run/shoal/shoal.sock")
                agent.sendall(b"GET /api/v1/namespaces?watch=1 HTTP/1.1\r\nHost: shoal\r\n\r\n")
                while agent.recv(65536):
                    print("watching")
for _ in range(20):
    threading.Thread(target=watch).start()'
    expect_soon 20 "the clients watch" grep -q watching "$(machine_log m2 watchers)"
    machine_signal m2 agent TERM
    expect_soon 10 "the agent has ended" eval '! machine_spawned m2 agent'
    expect_soon 10 "the clients have ended" eval '! machine_spawned m2 watchers'
    cluster_agent_start m2
    cluster_await_members m1 5
}

case_all_agents_restarted_change_nothing() {
    local name before pids
    given_cluster
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_spread m1 10
    await_pages
    before=$(pods_table m1)
    pids=$(for name in $(cluster_names); do container_pids "$name"; done)
    for name in $(cluster_names); do machine_signal "$name" agent KILL; done
    for name in $(cluster_names); do cluster_agent_spawn "$name"; done
    for name in $(cluster_names); do cluster_await_agent "$name"; done
    cluster_await_members m1 5
    await_ready m1 10
    sleep 3 # Gives an unwanted change time to happen.
    expect_equal "names, nodes, addresses, restarts" "$before" "$(pods_table m1)"
    expect_equal "processes" "$pids" "$(for name in $(cluster_names); do container_pids "$name"; done)"
    then_deleted web
}

# The labels make the node's record too large for a datagram.
case_a_node_with_many_labels_announces_its_restart() {
    local name before
    given_cluster
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_spread m1 10
    before=$(pods m1 '.items[].metadata.name')
    machine_exec m1 shoal label node m2 example.com/a-feature-of-this-node-{100..299}=true
    machine_exec m1 shoal annotate node m2 example.com/state=kept
    sleep 12 # Idle connections between nodes close after 10 seconds.
    machine_signal m2 agent TERM
    expect_soon 10 "the agent has ended" eval '! machine_spawned m2 agent'
    sleep 4 # Longer than peers wait for an agent that has crashed.
    expect_equal "the pods" "$before" "$(pods m1 '.items[].metadata.name')"
    cluster_agent_start m2
    for name in m2 m3; do
        expect_match "the labels and annotations on $name" 'example.com/state: kept' \
            "$(machine_exec "$name" shoal get nodes -l example.com/a-feature-of-this-node-299 -o yaml)"
    done
    machine_exec m2 shoal label node m2 example.com/a-feature-of-this-node-{100..299}-
    machine_exec m2 shoal annotate node m2 example.com/state-
    then_deleted web
}

case_a_single_node_starts_its_pods_right_after_a_power_cut() {
    given_disposable_cluster
    machine_agent_start m6
    cluster_await_agent m6
    cluster_load_image "$SHOAL_CACHE/images/web-1.tar" m6
    machine_exec m6 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_ready m6 10
    machine_power_off m6
    machine_power_on m6
    machine_agent_start m6
    cluster_await_agent m6
    await_ready m6 10
    expect_no_match "its events" 'already exists' "$(machine_exec m6 shoal get events)"
}

case_a_power_cut_of_all_machines_loses_no_object() {
    local name before
    given_cluster
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_spread m1 10
    before=$(pods m1 '[.items[].spec.nodeName] | sort | join(" ")')
    for name in $(cluster_names); do machine_power_off "$name"; done
    for name in $(cluster_names); do machine_power_on "$name"; done
    for name in $(cluster_names); do cluster_agent_spawn "$name"; done
    for name in $(cluster_names); do cluster_await_agent "$name"; done
    cluster_await_members m1 5
    await_ready m1 10
    expect_equal "every machine has its own work again" "$before" "$(pods m1 '[.items[].spec.nodeName] | sort | join(" ")')"
    then_deleted web
}

# The hook logs its event only if the pod still has its network.
_apply_pod_that_logs_its_stop() {
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {selector: {app: db}, ports: [{port: 8080}]}
---
apiVersion: v1
kind: Pod
metadata: {name: db, labels: {app: db}}
spec:
  nodeSelector: {kubernetes.io/hostname: m2}
  volumes: [{name: log, hostPath: {path: /run/db, type: DirectoryOrCreate}}]
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [sh, -c, 'httpd -p 8080; trap "sleep 0.3; echo stop >>/log/log; exit" TERM; echo start >>/log/log; sleep 999 & wait']
      lifecycle: {preStop: {exec: {command: [sh, -c, 'nslookup db.default.svc.cluster.local && echo hook >>/log/log']}}}
      volumeMounts: [{name: log, mountPath: /log}]
YAML
}
_db_events() { machine_exec m2 cat /run/db/log | xargs; }
_db_events_are() { [[ $(_db_events) == "$1" ]]; }

case_a_shutdown_stops_pods_gracefully() {
    given_disposable_cluster
    _apply_pod_that_logs_its_stop
    expect_soon 30 "the pod starts" _db_events_are start
    machine_exec m2 shoal shutdown
    expect_equal "the pod's events" "start hook stop" "$(_db_events)"
    expect_equal "the containers that are left" "" "$(container_pids m2)"
    expect_equal "the Service's endpoints" 0 "$(machine_exec m1 shoal get endpoints db -o json | jq '[.subsets[]?.addresses[]?] | length')"
    cluster_agent_start m2
    expect_soon 30 "the pod starts again" _db_events_are "start hook stop start"

    machine_signal m2 agent KILL
    machine_exec m2 shoal shutdown
    expect_equal "without an agent" "start hook stop start stop" "$(_db_events)"
    cluster_agent_start m2
    expect_soon 30 "the pod starts once more" _db_events_are "start hook stop start stop start"
}
