# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# A copy of a node's disk does not displace its original (docs/adr/0065).

# copy_disk FROM TO
copy_disk() {
    local state=disk/var-lib-shoal/state.mdb
    # The running agent creates and deletes files during the copy.
    cp -a -- "$(machine_dir "$1")/disk/var-lib-shoal/." "$(machine_dir "$2")/disk/var-lib-shoal/" 2>/dev/null || true
    # A copy that overlaps with writes can be torn. One that still equals its source afterward is not.
    expect_soon 20 "a consistent copy of the state" _copy_exactly "$(machine_dir "$1")/$state" "$(machine_dir "$2")/$state"
}
_copy_exactly() { cp -- "$1" "$2" && cmp -- "$1" "$2"; }

# expect_agent_exits NAME PATTERN: the last line of the agent's log must match PATTERN.
expect_agent_exits() {
    expect_soon 30 "the agent of $1 exits" eval "! machine_spawned $1 agent"
    expect_match "why the agent of $1 exits" "$2" "$(tail -n 1 -- "$(machine_log "$1")")"
}

# is_alive_at VIA NAME: VIA sees a live node at the address of that machine.
is_alive_at() { machine_exec "$1" shoal status | grep -E "alive .* $(machine_address "$2"):7600"; }

sleeps_on() { [[ $(machine_pids "$1" | xargs -I{} cat /proc/{}/cmdline 2>/dev/null | tr '\0' ' ') == *'sleep 4646'* ]]; }

case_a_copy_of_a_disk_is_rejected_until_it_takes_over() {
    local spare=m$((CLUSTER_SIZE + 1))
    given_disposable_cluster
    machine_exec m1 shoal apply -f - <<<'{apiVersion: v1, kind: Pod, metadata: {name: writer}, spec: {nodeName: m2,
        terminationGracePeriodSeconds: 1, containers: [{name: c, image: "shoal.example/busybox:1", command: [sleep, "4646"]}]}}'
    expect_soon 20 "the pod runs" sleeps_on m2
    copy_disk m2 "$spare"
    machine_agent_start "$spare"
    expect_agent_exits "$spare" "copy of a node that is running at $(machine_address m2)"
    expect_soon 10 "status reports the copy" eval 'machine_exec m3 shoal status | grep "copy of this node"'

    # The copy must not take over while the original restarts.
    machine_signal m2 agent KILL
    machine_agent_start "$spare"
    expect_agent_exits "$spare" "previously rejected"
    machine_agent_start "$spare" --take-over
    expect_soon 30 "the copy is the node" is_alive_at m1 "$spare"

    # The original returns while the copy is off. Its pod has kept running.
    machine_power_off "$spare"
    sleeps_on m2
    cluster_agent_spawn m2
    expect_agent_exits m2 "out of date"
    expect_fail 1 sleeps_on m2
}

case_a_copy_that_boots_without_a_network_yields_to_its_original() {
    local spare=m$((CLUSTER_SIZE + 1))
    given_disposable_cluster
    apply_namespace m1 stored --ack all # Member records are on disk with it.
    copy_disk m2 "$spare"
    machine_link_down "$spare"
    machine_agent_start "$spare"
    expect_soon 30 "the copy starts alone" machine_exec "$spare" shoal status
    machine_link_up "$spare"
    expect_agent_exits "$spare" "copy of a node that is running at $(machine_address m2)"
    machine_spawned m2 agent
    expect_soon 10 "the original is the node" is_alive_at m1 m2

    # Once the original is dead, a fresh copy replaces it without a flag.
    machine_power_off m2
    rm -rf -- "$(machine_dir "$spare")"/disk/var-lib-shoal/*
    copy_disk m2 "$spare"
    machine_agent_start "$spare"
    expect_soon 30 "the copy is the node" is_alive_at m1 "$spare"
}
