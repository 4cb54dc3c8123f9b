# shellcheck shell=bash
# shellcheck disable=SC2016,SC2154 # Conditions are evaluated on each attempt, and expect_fail sets $output.
# A firewall blocks part of one node's traffic. The simulator checks the time limit (invariant 308).

# _block MACHINE MATCH: the machine drops the packets that match, in both directions.
_block() {
    machine_exec "$1" nft -f - <<RULES
table ip blocked {
    chain input { type filter hook prerouting priority raw; $2 drop; }
    chain output { type filter hook postrouting priority raw; $2 drop; }
}
RULES
}

# _expect_writes PREFIX: m1 accepts small and large objects, with enough names to involve every coordinator.
_expect_writes() {
    local number
    for number in {1..24}; do
        printf -- '---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {a: x%0*d}}\n' "$1$number" $((number % 2 * 100000)) 0
    done | machine_exec m1 shoal apply -f -
}

case_a_blocked_protocol_stops_no_write_or_lease() {
    local protocol
    given_disposable_cluster
    for protocol in udp tcp; do
        _block m3 "$protocol sport 7600 drop; $protocol dport 7600"
        _expect_writes "$protocol"
        say "{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: $protocol}, spec: {holderIdentity: m3}}" |
            machine_exec m3 shoal apply -f -
        expect_soon 30 "m3 is alive without $protocol" _members_are m1 5
        machine_exec m3 nft delete table ip blocked
        await_replication
    done
}

# A restarted agent does not know the pods of other nodes yet. On a busy host or in a large cluster, learning them takes
# longer than the API waits.
case_a_restarted_agent_keeps_its_rules_while_it_catches_up() {
    local url
    given_disposable_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
{apiVersion: v1, kind: Pod, metadata: {name: far, labels: {app: far}}, spec: {nodeName: m1, terminationGracePeriodSeconds: 1,
 containers: [{name: web, image: "shoal.example/web:1"}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: far}, spec: {type: NodePort, selector: {app: far}, ports: [{port: 8080, nodePort: 30080}]}}
YAML
    url=http://$(machine_address m3):30080/
    expect_soon 30 "the node port of m3" machine_exec m6 curl -sSf -m 5 "$url"
    machine_signal m3 agent TERM
    expect_soon 10 "the agent has ended" eval '! machine_spawned m3 agent'
    _block m3 "meta l4proto { tcp, udp } th sport 7600 drop; meta l4proto { tcp, udp } th dport 7600"
    load_begin m6 50 "$url"
    cluster_agent_start m3
    sleep 1 # An agent that replaces its rules too early has done so by now.
    machine_exec m3 nft delete table ip blocked
    expect_soon 30 "m3 knows the pod" machine_exec m3 shoal wait pod/far --for condition=Ready --timeout 1s
    expect_match "requests" '[0-9]{2,} requests, 0 failed' "$(load_end m6)"
    machine_exec m1 shoal delete service far
    expect_soon 10 "m3 follows changes again" eval '! machine_exec m6 curl -sSf -m 1 "$url"'
}

# While a restarted agent catches up, it already accepts writes and starts pods.
case_a_restarted_agent_enforces_a_new_policy_while_it_catches_up() {
    local url
    given_disposable_cluster
    machine_exec m3 shoal apply -f - <<'YAML'
{apiVersion: v1, kind: Pod, metadata: {name: near, labels: {app: near}}, spec: {nodeName: m3, terminationGracePeriodSeconds: 1,
 containers: [{name: web, image: "shoal.example/web:1"}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: near}, spec: {type: NodePort, selector: {app: near}, ports: [{port: 8080, nodePort: 30080}]}}
YAML
    url=http://$(machine_address m3):30080/
    expect_soon 30 "the node port of m3" machine_exec m6 curl -sSf -m 5 "$url"
    machine_signal m3 agent TERM
    expect_soon 10 "the agent has ended" eval '! machine_spawned m3 agent'
    _block m3 "meta l4proto { tcp, udp } th sport 7600 drop; meta l4proto { tcp, udp } th dport 7600"
    cluster_agent_start m3
    machine_exec m3 shoal apply -f - <<<'{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: closed}, spec: {podSelector: {}}}'
    expect_soon_match 3 "the rules of the policy" policies machine_exec m3 nft list tables
    expect_fail 28 machine_exec m6 curl -sS -m 1 "$url"
}

# There are enough namespaces that m3 enforces the quotas of some.
case_a_blocked_link_stops_no_write_under_a_quota() {
    local number writers=()
    given_disposable_cluster
    for number in {1..24}; do
        say "---"$'\n'"{apiVersion: v1, kind: Namespace, metadata: {name: n$number}}"
        say "---"$'\n'"{apiVersion: v1, kind: ResourceQuota, metadata: {name: q, namespace: n$number}, spec: {hard: {secrets: 1}}}"
    done | machine_exec m1 shoal apply -f -
    await_replication
    _block m1 "ip saddr $(machine_address m3) drop; ip daddr $(machine_address m3)"
    for number in {1..24}; do
        machine_exec m1 shoal create secret generic s --from-literal a=b -n "n$number" &
        writers+=($!)
    done
    for number in "${writers[@]}"; do wait "$number"; done
    expect_fail 1 machine_exec m1 shoal create secret generic t --from-literal a=b -n n1
    expect_match "the reason" "exceeded quota" "$output"
}

case_a_third_node_relays_pods_and_logs_over_a_broken_link() {
    local address machine
    given_disposable_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
{apiVersion: v1, kind: Pod, metadata: {name: far}, spec: {nodeName: m3, terminationGracePeriodSeconds: 1,
  containers: [{name: main, image: "shoal.example/busybox:1", command: [sh, -c, "echo started; echo here >/tmp/page; exec httpd -f -h /tmp"]}]}}
YAML
    await_ready m1 1
    address=$(pods m1 '.items[0].status.podIP')
    nsenter -t "$(<"$MACHINES_DIR/switch.pid")" -n nft -f - <<'RULES'
table bridge broken { chain ports { type filter hook forward priority 0; iifname . oifname { "port-m1" . "port-m3", "port-m3" . "port-m1" } drop; }; }
RULES
    expect_soon_equal 30 "the pod's response" here machine_exec m1 curl -sm 1 "http://$address/page"
    expect_soon_equal 10 "its log" started machine_exec m1 shoal logs far
    # Neither end tries the direct route after a restart of its agent.
    for machine in m1 m3; do machine_spawn "$machine" routes ip monitor route; done
    for machine in m1 m3; do
        machine_signal "$machine" agent TERM
        expect_soon 10 "the agent has exited" eval '! machine_spawned "$machine" agent'
        cluster_agent_start "$machine"
        expect_soon_equal 30 "the log after a restart" started machine_exec m1 shoal logs far
    done
    expect_equal "the pod's response" here "$(machine_exec m1 curl -sm 1 "http://$address/page")"
    expect_no_match "m1's new routes" "${address%.*}.0/24 via $(machine_address m3) " "$(<"$(machine_log m1 routes)")"
    expect_no_match "m3's new routes" "/24 via $(machine_address m1) " "$(<"$(machine_log m3 routes)")"
    # The relay has no pods, but keeps its routes.
    for machine in m2 m4 m5; do
        [[ $(machine_exec m1 ip route get "$address") != *"via $(machine_address "$machine") "* ]] || break
    done
    machine_signal "$machine" agent TERM
    expect_soon 10 "the relay's agent has exited" eval '! machine_spawned "$machine" agent'
    expect_match "its route" "via $(machine_address m3) " "$(machine_exec "$machine" ip route get "$address")"
    cluster_agent_start "$machine"
    nsenter -t "$(<"$MACHINES_DIR/switch.pid")" -n nft delete table bridge broken
    expect_soon_match 30 "the direct route" "via $(machine_address m3) " machine_exec m1 ip route get "$address"
}

# _responders URL: prints the distinct results of 24 requests from m1.
_responders() { machine_exec m1 curl -sZm 1 -H 'Connection: close' -w '%{exitcode}\n' "$1?[1-24]" | sort -u | xargs; }

case_a_service_avoids_a_node_whose_pods_are_unreachable() {
    local machine url
    given_disposable_cluster
    for machine in m2 m3; do
        machine_exec m1 shoal apply -f - <<YAML
{apiVersion: v1, kind: Pod, metadata: {name: $machine, labels: {app: page}}, spec: {nodeName: $machine, terminationGracePeriodSeconds: 1,
  containers: [{name: main, image: "shoal.example/busybox:1", command: [sh, -c, "hostname >/tmp/page; exec httpd -f -h /tmp"]}]}}
YAML
    done
    machine_exec m1 shoal apply -f - <<<'{apiVersion: v1, kind: Service, metadata: {name: page}, spec: {selector: {app: page}, ports: [{port: 80}]}}'
    await_ready m1 2
    url=http://$(machine_exec m1 shoal get service page -o 'jsonpath={.spec.clusterIP}')/page
    expect_soon_equal 10 "both pods respond" "0 m2 m3" _responders "$url"
    nsenter -t "$(<"$MACHINES_DIR/switch.pid")" -n nft -f - <<'RULES'
table bridge broken { chain ports { type filter hook forward priority 0;
    iifname "port-m1" oifname "port-m3" meta l4proto { tcp, udp } th sport != 7600 th dport != 7600 drop; }; }
RULES
    expect_soon_equal 90 "no request fails" "0 m2" _responders "$url"
    nsenter -t "$(<"$MACHINES_DIR/switch.pid")" -n nft delete table bridge broken
    expect_soon_equal 30 "both pods respond again" "0 m2 m3" _responders "$url"
}

case_a_node_that_accepts_no_connections_cannot_join() {
    given_cluster
    _block m6 "ip daddr $(machine_address m6) tcp dport 7600"
    expect_fail 1 machine_exec m6 timeout 60 shoal agent --join m1 --token-file /etc/shoal/token --advertise "$(machine_address m6)"
    expect_match "the reason" "cannot connect to this node at $(machine_address m6):7600.*NAT, omit the address" "$output"
    if ! machine_exec m1 ip link show wgshoal0; then # tests/release/nat has a kernel with WireGuard.
        expect_fail 1 machine_exec m6 timeout 60 shoal agent --join m1 --token-file /etc/shoal/token
        expect_match "the remedy" "behind NAT, this node needs WireGuard" "$output"
    fi
    machine_exec m6 nft delete table ip blocked
    reset_spare
}
