# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2030,SC2031 # Conditions are passed to expect_soon as strings.
# Every accepted workload runs. If a node forbids a workload, Shoal reports the reason.

# Prints the workloads in all namespaces that are not Ready.
not_ready() {
    machine_exec m1 shoal get deployments,pods -A -o json | jq -r '.items[] |
        select(.status.phase != "Succeeded") | select(if .kind == "Deployment" then (.status.readyReplicas // 0) != .spec.replicas
               else any(.status.conditions[]?; .type == "Ready" and .status == "True") | not end) | .kind + " " + .metadata.name'
}

case_every_example_becomes_ready() {
    local file
    local -a files=()
    given_cluster
    # Skip database.yaml, which tests/release/shop runs, and mlflow.yaml. Their images are in registries.
    for file in "$SHOAL_ROOT"/examples/*.yaml; do [[ $file == */@(database|mlflow).yaml ]] || files+=("$file"); done
    for file in "${files[@]}"; do
        offline_example "${file##*/}" | machine_exec m2 shoal apply -f -
    done
    await 60 eval '[[ -z $(not_ready) ]]' || fail "not Ready: $(not_ready; machine_exec m1 shoal get pods -A -o wide)"
    expect_match "what runs" "hello.*web" "$(machine_exec m1 shoal get pods -A -o name | tr '\n' ' ')"
    for file in "${files[@]}"; do machine_exec m3 shoal delete -f "$file"; done
    remove_added_images
}

host_path_pod() {
    printf 'apiVersion: v1\nkind: Pod\nmetadata: {name: %s}\nspec: {terminationGracePeriodSeconds: 0, %s\n containers: [{name: c, image: "shoal.example/web:1", volumeMounts: [{name: h, mountPath: /h}]}], volumes: [{name: h, hostPath: {path: /}}]}\n' "$1" "$2"
}

case_a_node_does_not_give_what_it_forbids() {
    given_cluster
    machine_signal m5 agent TERM
    machine_agent_start m5 "${CLUSTER_FLAGS[@]}" --forbid hostPath,privileged
    cluster_await_agent m5
    cluster_await_members m1 5
    host_path_pod pinned 'nodeName: m5,' | machine_exec m1 shoal apply -f -
    host_path_pod free '' | machine_exec m5 shoal apply -f -
    await_ready m1 1 m5
    expect_soon 5 "describe says why" eval 'machine_exec m2 shoal describe pod pinned | grep "m5 forbids hostPath\|node forbids hostPath"'
    machine_exec m1 shoal delete pod pinned free
    machine_signal m5 agent TERM
    cluster_agent_start m5
    cluster_await_members m1 5
    then_clean
}
