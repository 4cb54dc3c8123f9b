# shellcheck shell=bash
# The clusters that the cases in tests/cluster run on. Source it after scripts/lib/cluster.sh.
#
# Consecutive cases share a cluster of five agents (m1 to m5) and one spare machine without an agent (m6). The file
# $MACHINES_DIR/baseline holds the state of that cluster when it was new. It exists as long as the cluster can be reused.

CLUSTER_SIZE=5
read -ra agent_flags <<<"${SHOAL_AGENT_FLAGS:-}"
fixture_images=(web-1 web-2 busybox-1)

cluster_state() { /usr/bin/python3 -BS "$SHOAL_ROOT/tests/cluster/state.py" "$1" "$MACHINES_DIR" "$SHOAL_BIN"; }

# given_cluster: provides the shared cluster, with the fixture images and no workloads. The case must restore it.
given_cluster() {
    if [[ ! -e $MACHINES_DIR/baseline ]]; then
        _create_cluster
        cluster_state record >"$MACHINES_DIR/baseline"
        _follow_watches
    fi
}

# given_disposable_cluster: like given_cluster, for a case that makes permanent changes, such as adding a node or
# rotating the key. The cluster is destroyed afterward, so no other case sees it.
given_disposable_cluster() {
    if [[ -e $MACHINES_DIR/baseline ]]; then
        rm -- "$MACHINES_DIR/baseline"
    else
        _create_cluster
        cluster_state record >/dev/null
    fi
}

# discard_cluster: destroys the shared cluster. For a case that needs a cluster without history, or creates its own.
discard_cluster() {
    rm -f -- "$MACHINES_DIR/baseline"
    machines_unmake
}

_create_cluster() {
    local image
    machines_unmake
    machines_make $((CLUSTER_SIZE + 1))
    cluster_start "$CLUSTER_SIZE" "${agent_flags[@]}"
    for image in "${fixture_images[@]}"; do cluster_load_image "$SHOAL_CACHE/images/$image.tar"; done
    machine_exec m1 shoal kubeconfig >/dev/null 2>&1 # Creates the administrator's credential.
}

# verify_cluster: fails, and names the differences, if the shared cluster does not return to its baseline.
# It also fails if a watch has lost an event.
verify_cluster() {
    [[ -e $MACHINES_DIR/baseline ]] || return 0
    cluster_state verify <"$MACHINES_DIR/baseline" || return
    : >"$MACHINES_DIR/watches.due"
    await 60 test ! -e "$MACHINES_DIR/watches.due" || fail "the watches were not compared: $(<"$MACHINES_DIR/watches.log")"
    [[ ! -s $MACHINES_DIR/watches.log ]] || fail "a watch differs from a list: $(<"$MACHINES_DIR/watches.log")"
}

# The process exits by itself when the baseline is removed.
_follow_watches() {
    setsid --fork /usr/bin/python3 -BS "$SHOAL_ROOT/tests/cluster/watches.py" "$MACHINES_DIR" "m$CLUSTER_SIZE" \
        </dev/null &>"$MACHINES_DIR/watches.log"
}

# clear_earlier_output: removes the Events, kubectl's cache, the machines' logs and the contents of their shared directory,
# so that a case sees only its own.
clear_earlier_output() {
    local log
    [[ -e $MACHINES_DIR/baseline ]] || return 0
    expect_soon_match 30 "the Events of earlier cases" '"items":\[\]' _delete_events
    machine_exec m6 rm -rf /tmp/kube
    for log in "$MACHINES_DIR"/machines/*/log/*.log; do : >"$log"; done
    find "$MACHINES_DIR/shared" -mindepth 1 -xdev -delete
}

# Prints the Events that it found. Those of a case's own namespaces were deleted with them.
_delete_events() {
    machine_exec m1 curl -sS -X DELETE --unix-socket /run/shoal/shoal.sock http://shoal/api/v1/namespaces/default/events
}

# digests_agree [NAME...]: succeeds if these nodes, by default all, have the same state and the same live members.
digests_agree() {
    local name status first='' pattern='"digest": *"([0-9a-f]+)".*"view": *"([0-9a-f]+)"'
    local -a names=("$@")
    (($# > 0)) || mapfile -t names < <(cluster_names)
    for name in "${names[@]}"; do
        status=$(machine_exec "$name" shoal gossip status -o json) && [[ $status =~ $pattern ]] || return 1
        [[ ${BASH_REMATCH[*]:1} == "${first:=${BASH_REMATCH[*]:1}}" ]] || return 1
    done
}

# await_replication: waits until every node has what any node had at the time of the call. A node answers reads from its
# own copy. This does not wait for controllers, or for a node to apply the state to its rules, DNS server and proxy.
await_replication() { expect_soon 45 "all nodes have the same state" digests_agree; }

# expect_log WHAT REGEX VIA ARGUMENT...: waits until the output of `shoal logs ARGUMENT...` matches, with a semicolon in
# place of each newline. A container is Ready before it has printed anything.
expect_log() { expect_soon_match 30 "$1" "$2" _log_in_one_line "${@:3}"; }
_log_in_one_line() { machine_exec "$1" shoal logs "${@:2}" | tr '\n' ';'; }

# final_log VIA ARGUMENT...: prints the log of a container that has exited. It must be complete without waiting.
final_log() { machine_exec "$1" shoal logs "${@:2}"; }

# await_pages: waits until every pod serves its page. Without a probe, nginx is Ready before it listens or has a worker.
await_pages() {
    local -a urls
    mapfile -t urls < <(pods m1 '.items[] | "http://\(.status.podIP):8080/"')
    expect_soon 30 "every pod serves its page" machine_exec m1 curl -sSf -m 5 --fail-early "${urls[@]}"
}

# then_clean: waits until the deleted pods and their processes are gone.
then_clean() { await_no_pods m1; }

# reset_spare: reboots the spare machine with an empty data directory.
reset_spare() {
    machine_power_off m6
    _machine_wait_gone m6
    rm -rf -- "$(machine_dir m6)"/disk/{var-lib-shoal,var-log}
    machine_power_on m6
}

# The agent removes prefetched images by itself.
_named_images='.items[] | select(.prefetched | not) | .references | splits(" ") | select(. != "" and (startswith("sha256:") | not))'

# A node releases a pod's images some time after its processes have exited. Until then, they cannot be removed.
_images_are_unused() { machine_exec "$1" shoal image list -o json | jq -e 'all(.items[]; .containers == 0)'; }

# An agent removes its copy of an image that the cluster has forgotten by itself, possibly after the image was listed.
_remove_image() {
    local result
    result=$(machine_exec "$1" shoal image rm "$2" 2>&1) || expect_match "the removal of $2" "is not on node $1\$" "$result"
}

# remove_added_images: removes the images that the case has loaded, pulled or built, after its pods have stopped.
remove_added_images() {
    local name image
    await_no_pods m1
    for name in $(cluster_names); do
        expect_soon 30 "$name releases its images" _images_are_unused "$name"
        for image in $(machine_exec "$name" shoal image list -o json | jq -r "$_named_images"); do
            [[ " ${fixture_images[*]/-/:} " == *" ${image#shoal.example/} "* ]] || _remove_image "$name" "$image"
        done
        machine_exec "$name" shoal image prune # Removes the images that have no name.
    done
}
