# shellcheck shell=bash
# A watch stays consistent with the stored objects, even if the agent that serves it dies (tests/cluster/follow.py).

# agent_socket NAME: prints the path of the machine's API socket as seen from the host.
agent_socket() { printf '/proc/%s/root/run/shoal/shoal.sock' "$(_machine_pid "$1")"; }

case_a_watch_resumes_at_another_peer() {
    local follower said=$MACHINES_DIR/shared/followed
    given_cluster
    machine_exec m1 shoal get nodes >/dev/null
    python3 "$SHOAL_ROOT/tests/cluster/follow.py" "$(agent_socket m2)" "$(agent_socket m3)" "$(agent_socket m1)" \
        > >(tee "$said") &
    follower=$!
    expect_soon 60 "the watch is under way" grep "under way" "$said"
    machine_power_off m2
    wait "$follower" || fail "the watch and what there is differ"
    machine_exec m1 shoal delete configmaps follow-{0..5} --ignore-not-found
    machine_power_on m2
    cluster_agent_start m2
    cluster_await_members m1 "$CLUSTER_SIZE"
    then_clean
}
