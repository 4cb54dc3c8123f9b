# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# Leaving the cluster restores a machine to its original state, and a dead node can be removed.
# shellcheck disable=SC2154 # expect_fail sets $output.
# shellcheck source=tests/lib/traces.sh
source "$SHOAL_ROOT/tests/lib/traces.sh"

# m6 leaves while its ingress proxy is handling a three-second request to a pod on another node.
_leaves_after_its_last_request() {
    local answer=$MACHINES_DIR/shared/answer
    local -i client
    echo_pod | sed "s/^  terminationGrace/  nodeName: m1\n&/; s/exec cat/exit/
        s/printf 'HTTP.*websocket/echo asked >\&2; sleep 3; printf 'HTTP\/1.0 204 Late/" | machine_exec m1 shoal apply -f -
    expect_soon 15 "m6 leads to the pod" machine_exec m2 curl -sSf "http://$(machine_address m6)/echo" </dev/null
    machine_exec m2 curl -sS -m 20 -w '%{http_code}' "http://$(machine_address m6)/echo" </dev/null >"$answer" 2>&1 &
    client=$!
    expect_soon 5 "the pod has the request" eval '(($(machine_exec m1 shoal logs echo | grep -c asked) == 2))'
    machine_exec m6 shoal leave
    wait "$client" || true
    expect_equal "the answer" 204 "$(<"$answer")"
    then_no_echo
}

# _pod_cidr_is_refused CIDR REASON
_pod_cidr_is_refused() {
    expect_match "--pod-cidr $1" "--pod-cidr: $1 $2.*omit the option" \
        "$(machine_exec m6 timeout 5 shoal agent --pod-cidr "$1" 2>&1 </dev/null)"
}

# A node finds its paths some time after it learns of a peer. This checks only from that node, so it starts nothing on m6.
_reaches_pods_of_m6() {
    [[ $(machine_exec "$1" curl -sS --unix-socket /run/shoal/shoal.sock "http://shoal/shoal/v1/nodes/$1/net" |
        grep -o '{[^{]*"to":"m6"[^}]*}' | grep -v '"error"') == *'"what":"pods"'* ]]
}

case_a_machine_that_leaves_is_as_it_was() {
    local before name
    given_disposable_cluster
    machine_exec m6 sh -c 'nft add table ip mine; nft add chain ip mine own; nft add rule ip mine own counter accept
        echo 0 >/proc/sys/net/ipv4/ip_forward; echo 0 >/proc/sys/net/ipv4/conf/all/accept_redirects'
    # The previous case may have just rebooted the machine.
    expect_soon 10 "its IPv6 address is settled" network_is_settled m6
    before=$(network_of m6)
    _pod_cidr_is_refused 10.77.0.0/24 "overlaps the host route 10.77.0.0/24 dev eth0"
    _pod_cidr_is_refused 10.100.0.0/24 "is in the Service range"
    machine_agent_start m6 --join "$(machine_address m1)" --token-file /etc/shoal/token
    cluster_await_members m1 6
    for name in $(cluster_names) m6; do cluster_await_members "$name" 6; done
    for name in $(cluster_names); do expect_soon 20 "$name has a path to the pods of m6" _reaches_pods_of_m6 "$name"; done
    # Run the check within five seconds, before a node without pods would start its DNS server anyway.
    expect_match "net check after a first join" "^[0-9]+ of [0-9]+ connections work" "$(machine_exec m1 shoal net check)"
    machine_exec m6 ip route add 10.100.0.0/16 via 10.77.0.1
    expect_soon 5 "status names a route in the way" eval '[[ $(machine_exec m1 shoal status) == *m6*"route 10.100.0.0/16 via"* ]]'
    machine_exec m6 ip route delete 10.100.0.0/16
    expect_soon 5 "until it is gone" eval '[[ $(machine_exec m1 shoal status) != *overlaps* ]]'
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: guest}
spec:
  nodeName: m6
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [httpd, -f, -p, '8080']
      ports: [{containerPort: 8080, hostPort: 8088, hostIP: 127.0.0.1}]
---
apiVersion: v1
kind: Service
metadata: {name: front}
spec: {type: LoadBalancer, selector: {app: nobody}, ports: [{port: 8000}]}
YAML
    await_ready m1 1
    expect_match "forwarding is on" 1 "$(machine_exec m6 cat /proc/sys/net/ipv4/ip_forward)"
    # The agent remembers the machine's original settings after it is killed and restarted.
    machine_signal m6 agent KILL
    machine_agent_start m6
    expect_soon 10 "the next agent has the pod" eval '[[ $(machine_exec m6 shoal get pods 2>&1) == *guest*Running* ]]'
    machine_exec m1 shoal delete pod guest
    _leaves_after_its_last_request
    expect_soon 10 "its agent has ended" eval '! machine_spawned m6 agent'
    expect_soon_equal 20 "the network of m6" "$before" network_of m6
    machine_exec m6 sh -c 'nft delete table ip mine; rm -rf /var/lib/shoal/*'
    machine_exec m1 shoal delete service front
}

_nodes() { machine_exec "$1" shoal get nodes --no-headers | awk '{ print $1 ":" $2 }' | sort | xargs; }
_nodes_are() { [[ $(_nodes "$1") == "$2" ]]; }

case_a_dead_node_is_removed_and_replaced_under_its_name() {
    discard_cluster
    machines_make 3
    cluster_start 3
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    apply_diary 's/^      terminationGrace/      nodeName: m3\n&/'
    expect_soon 60 "the pod" diary_says 1
    machine_power_off m3
    expect_soon 30 "the node is dead" status_says m1 "node m3: dead"
    expect_fail 1 machine_exec m1 shoal node remove m3 </dev/null
    expect_match "the warning" "only copy of persistentvolumeclaim default/diary.*not confirmed" "${output//$'\n'/ }"
    machine_exec m1 shoal node remove m3 --yes
    expect_soon 5 "the Nodes" _nodes_are m2 "m1:Ready m2:Ready"

    find "$(data_of m3)" -mindepth 1 -delete
    machine_power_on m3
    cluster_agent_start m3
    expect_soon 30 "the replacement has the state" machine_exec m3 shoal get pvc diary
    expect_soon 10 "one Node for each name" _nodes_are m3 "m1:Ready m2:Ready m3:Ready"
    expect_soon 20 "net check" machine_exec m1 shoal net check
    discard_cluster
}
