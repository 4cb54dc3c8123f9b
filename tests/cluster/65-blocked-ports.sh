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

case_a_node_that_accepts_no_connections_cannot_join() {
    given_cluster
    _block m6 "ip daddr $(machine_address m6) tcp dport 7600"
    expect_fail 1 machine_exec m6 timeout 60 shoal agent --join m1 --token-file /etc/shoal/token
    expect_match "the reason" "cannot connect to this node at $(machine_address m6):7600.*NAT" "$output"
    machine_exec m6 nft delete table ip blocked
    reset_spare
}
