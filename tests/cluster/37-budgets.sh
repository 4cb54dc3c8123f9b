# shellcheck shell=bash
# PodDisruptionBudgets during node maintenance.

# record_healthy FILE: repeatedly appends the number of Ready pods that m5 sees, until FILE.stop exists.
record_healthy() {
    while [[ ! -e $1.stop ]]; do pods_ready m5 >>"$1"; done
}

# budget AMOUNT: a PodDisruptionBudget for the pods of web.yaml.
budget() {
    machine_exec m2 shoal apply --ack all -f - <<YAML
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {$1, selector: {matchLabels: {app: web}}}
YAML
}

case_a_budget_keeps_a_machine_and_lets_one_pod_go() {
    local name sockets=()
    given_cluster
    sed 's|replicas: 10|replicas: 5|' "$SHOAL_ROOT/examples/web.yaml" | machine_exec m1 shoal apply -f -
    budget 'maxUnavailable: 0'
    await_spread m1 5
    await_replication
    expect_fail 1 machine_exec m5 shoal leave --timeout 1s
    expect_match "why it stays" 'node m5: 1 pod is still running; pod/web-.* is waiting: The disruption budget web needs 5 healthy' "$output"
    await_replication
    expect_no_match "it takes pods again" SchedulingDisabled "$(machine_exec m1 shoal get node m5)"
    budget 'maxUnavailable: 1'
    for name in m1 m2 m3 m4 m5; do sockets+=("$(agent_socket "$name")"); done
    expect_equal "evictions at five peers at once" 1 "$(python3 "$SHOAL_ROOT/tests/cluster/evict.py" "${sockets[@]}")"
    machine_exec m1 shoal delete pdb web
    machine_exec m1 shoal delete deployment web
    then_clean
}

case_two_drains_at_once_share_a_budget() {
    local seen=$MACHINES_DIR/healthy-seen recorder first second probes
    given_cluster
    # A pod starts up only while m6 listens, and then takes another second. A premature eviction shows up as a drop in Ready pods.
    probes="startupProbe: {tcpSocket: {host: $(machine_address m6), port: 8099}, periodSeconds: 1, failureThreshold: 1000}"
    probes+='\n        readinessProbe: {tcpSocket: {port: 8080}, initialDelaySeconds: 1, periodSeconds: 1}'
    machine_spawn m6 gate busybox httpd -f -p 8099
    sed "s|replicas: 10|replicas: 5|; s|^        imagePullPolicy.*|&\n        $probes|" \
        "$SHOAL_ROOT/examples/web.yaml" | machine_exec m1 shoal apply -f -
    budget 'minAvailable: 4'
    await_spread m5 5
    await_replication
    expect_match "what may go" 'web +4 +N/A +1 ' "$(machine_exec m3 shoal get pdb)"
    machine_signal m6 gate KILL
    rm -f "$seen" "$seen.stop"
    record_healthy "$seen" &
    recorder=$!
    machine_exec m1 shoal drain --timeout 30s m3 >"$seen.first" &
    first=$!
    machine_exec m2 shoal drain --timeout 30s m4 >"$seen.second" &
    second=$!
    expect_soon_match 20 "one waits, and says why" 'is waiting: The disruption budget web needs 4 healthy pods and has 4 currently' \
        cat "$seen.first" "$seen.second"
    expect_soon 10 "the eviction is recorded" grep -x 4 "$seen"
    machine_spawn m6 gate busybox httpd -f -p 8099
    wait "$first" || fail "the first drain ends with $?: $(<"$seen.first")"
    wait "$second" || fail "the second drain ends with $?: $(<"$seen.second")"
    : >"$seen.stop"
    wait "$recorder"
    expect_equal "the fewest that were Ready" 4 "$(sort -n "$seen" | sed -n 1p)"
    machine_exec m5 shoal uncordon m3 m4
    machine_signal m6 gate KILL
    machine_exec m1 shoal delete pdb web
    machine_exec m1 shoal delete deployment web
    then_clean
}
