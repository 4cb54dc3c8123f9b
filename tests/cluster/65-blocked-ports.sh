# shellcheck shell=bash
# shellcheck disable=SC2154 # expect_fail sets $output.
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
    local address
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
    nsenter -t "$(<"$MACHINES_DIR/switch.pid")" -n nft delete table bridge broken
    expect_soon_match 30 "the direct route" "via $(machine_address m3) " machine_exec m1 ip route get "$address"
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
