# shellcheck shell=bash
# What a client follows by a watch is what there is, also when the agent that it asks dies (tests/cluster/follow.py).

# agent_socket NAME: as this machine of all machines reaches it.
agent_socket() { printf '/proc/%s/root/run/shoal/shoal.sock' "$(_machine_pid "$1")"; }

case_a_watch_resumes_at_another_peer() {
    local follower
    given_cluster
    machine_exec m1 shoal get nodes >/dev/null
    python3 "$SHOAL_ROOT/tests/cluster/follow.py" "$(agent_socket m2)" "$(agent_socket m3)" "$(agent_socket m1)" &
    follower=$!
    sleep 2
    machine_power_off m2
    wait "$follower" || fail "the watch and what there is differ"
    machine_exec m1 shoal delete configmaps follow-{0..5} --ignore-not-found
    machine_power_on m2
    cluster_agent_start m2
    cluster_await_members m1 "$CLUSTER_SIZE"
    then_clean
}
