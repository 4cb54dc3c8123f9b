# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2317 # Conditions are passed to expect_soon as strings.
# An object that crashes agents is quarantined, and the cluster survives. The agents are built from tests/cluster/planted.

# given_planted_cluster: three agents that are restarted a second after they fail, as systemd does, and three pods of
# the Deployment "good". The next case gets a new cluster.
given_planted_cluster() {
    local name
    quietly "$MACHINES_DIR/planted.log" flock "$SHOAL_BUILD_RELEASE" ninja -C "$SHOAL_BUILD_RELEASE" tests/cluster/planted/shoal-planted
    discard_cluster
    SHOAL_BIN=$SHOAL_BUILD_RELEASE/tests/cluster/planted/shoal-planted machines_make 3
    cluster_start 3
    cluster_load_image "$SHOAL_CACHE/images/web-1.tar"
    for name in m1 m2 m3; do
        machine_signal "$name" agent KILL
        machine_spawn "$name" service bash -c 'ulimit -c 0; until shoal agent --name "$0"; do sleep 1; done' "$name"
    done
    for name in m1 m2 m3; do cluster_await_agent "$name"; done
    planted_deployment good harmless 3 | machine_exec m1 shoal apply -f -
    await_ready m1 3
    await_pages
}

# planted_deployment NAME WORD REPLICAS
planted_deployment() {
    cat <<EOF
apiVersion: apps/v1
kind: Deployment
metadata: {name: $1}
spec:
  replicas: $3
  selector: {matchLabels: {app: $1}}
  template:
    metadata: {labels: {app: $1}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: web, image: '$(planted_image)', env: [{name: WORD, value: $2}]}]
EOF
}
planted_image() { sed -n 's/^ *image: *//p' "$SHOAL_ROOT/examples/web.yaml"; }

# planted_apply: the agent may fail before it responds. A retry may then have to wait for the quarantine.
planted_apply() {
    local manifest
    manifest=$(cat)
    expect_soon 60 "the object is accepted" eval 'machine_exec m1 shoal apply -f - <<<"$manifest"'
}

all_name_quarantined() {
    local name
    for name in m1 m2 m3; do
        [[ $(machine_exec "$name" shoal status) == *"$1 in default"*quarantined* ]] || return 1
    done
}
planted_pods() { pods m1 "[.items[] | select(ready and (.metadata.name | startswith(\"$1-\"))) | .metadata.uid] | sort | .[]"; }
planted_count_is() { [[ $(planted_pods "$1" | wc -l) == "$2" ]]; }

# then_heals: a pod of "good" that is deleted is replaced.
then_heals() {
    local pod
    pod=$(pods m1 'first(.items[] | .metadata.name | select(startswith("good-")))')
    machine_exec m2 shoal delete pod "$pod"
    expect_soon 30 "the deleted pod is replaced" planted_count_is good 3
}

case_an_object_that_crashes_all_agents_is_quarantined() {
    local good began_s
    given_planted_cluster
    planted_deployment bad harmless 2 | planted_apply
    await_ready m1 5
    good=$(planted_pods good)
    load_begin m3 20 "http://$(pods m1 'first(.items[] | select(.metadata.name | startswith("good-"))) | .status.podIP'):8080/"
    began_s=$SECONDS
    planted_deployment bad planted-segfault 2 | planted_apply
    expect_soon $((began_s + 30 - SECONDS)) "status names the object on every node" all_name_quarantined deployment/bad
    expect_match "requests meanwhile" ' 0 failed' "$(load_end m3)"
    expect_equal "pods of the other Deployment" "$good" "$(planted_pods good)"
    expect_soon 10 "its own pods stay" eval '(($(planted_pods bad | wc -l) >= 2))'
    expect_match "the object" planted-segfault "$(machine_exec m2 shoal get deployment bad -o yaml)"
    then_heals
    machine_exec m3 shoal delete deployment bad
    await_ready m1 3
    expect_soon 10 "status is clean" eval '[[ $(machine_exec m2 shoal status) == *"All is well"* ]]'
}

case_hangs_and_crashes_elsewhere_are_quarantined_until_an_edit() {
    local address
    given_planted_cluster
    planted_deployment slow planted-hang 1 | planted_apply
    expect_soon 60 "the object that hangs is quarantined" all_name_quarantined deployment/slow
    planted_deployment slow harmless 1 | planted_apply
    expect_soon 30 "the edited Deployment runs" planted_count_is slow 1

    planted_deployment start planted-at-start 1 | planted_apply
    expect_soon 60 "the object whose pod cannot be built is quarantined" all_name_quarantined deployment/start
    machine_exec m1 shoal delete deployment start

    address=$(pods m1 'first(.items[] | select(.metadata.name | startswith("good-"))) | .status.podIP')
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    machine_exec m1 shoal create job client --image shoal.example/busybox:1 -- sleep 600
    reaches_good() { machine_exec m1 shoal exec job/client -- nc -w 1 "$address" 8080 -e true </dev/null; }
    expect_soon 20 "pods reach each other" reaches_good
    planted_apply <<'EOF'
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: open, annotations: {word: planted-assertion}}
spec: {podSelector: {}, ingress: [{}]}
EOF
    expect_soon 60 "the policy is quarantined" all_name_quarantined networkpolicy/open
    expect_soon 20 "its namespace is isolated" eval '! reaches_good'
    machine_exec m2 shoal delete networkpolicy open
    expect_soon 20 "pods reach each other again" reaches_good
    then_heals
}

case_writes_that_crash_an_agent_block_their_namespace() {
    local round
    given_planted_cluster
    for round in 1 2 3 4 5; do
        planted_deployment "try$round" planted-in-request 1 | expect_fail 1 machine_exec m1 shoal apply -f -
        expect_soon 20 "the crash is recorded" eval '(($(machine_exec m1 shoal admin quarantine list | grep -c Request) == round))'
    done
    expect_soon 10 "status names the namespace" eval '[[ $(machine_exec m2 shoal status) == *"namespace default"*blocked* ]]'
    machine_exec m2 shoal admin quarantine release "$(machine_exec m2 shoal admin quarantine list | awk 'END { print $NF }')"
    expect_soon 10 "status is clean" eval '[[ $(machine_exec m3 shoal status) == *"All is well"* ]]'
}

case_safe_mode_deletes_an_object_that_quarantine_cannot_find() {
    local before
    given_planted_cluster
    before=$(container_pids m1)
    machine_exec m1 shoal create configmap planted-unattributed
    machine_signal m1 service KILL
    machine_exec m1 bash -c 'kill "$(ss -xlp | sed -n "/shoal.sock/s/.*pid=\([0-9]*\).*/\1/p")"'
    expect_soon 10 "the agent has exited" eval '! machine_exec m1 test -e /run/shoal/shoal.sock'
    expect_soon 10 "a normal agent crashes" eval '[[ $(machine_exec m1 shoal agent --name m1 2>&1) == *"assertion failed"* ]]'
    machine_agent_start m1 --safe-mode
    cluster_await_agent m1
    expect_soon 10 "other nodes show it" eval '[[ $(machine_exec m2 shoal status) == *"node m1"*--safe-mode* ]]'
    expect_fail 1 machine_exec m1 shoal top pods
    expect_match "what needs the runtime" 'safe mode' "$output"
    machine_exec m1 shoal delete configmap planted-unattributed
    machine_signal m1 agent TERM
    cluster_agent_start m1
    await_ready m2 3
    expect_equal "container processes" "$before" "$(container_pids m1)"
}
