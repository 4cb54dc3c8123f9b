# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2030,SC2031 # Conditions are passed to expect_soon as strings.
# Rollouts that fail, or that need a resource that an old pod still holds. tests/unit/cli/test_cluster_placement.c tests placement.

# spread_web N [SED]: the Deployment web-N with four replicas, edited by the SED script.
spread_web() { sed "s|name: web\$|name: web-$1|; s|replicas: 10|replicas: 4|; ${2:-}" "$SHOAL_ROOT/examples/web.yaml"; }
# Succeeds if exactly four pods exist and all of them run IMAGE.
all_run() { [[ $(pods m1 "[.items[] | select(ready and image == \"$1\")] | length") == 4 && $(pods_count m1) == 4 ]]; }

# Each step needs the port that the previous step released. Pods with a bad image hold the free ports.
case_a_rollout_with_host_ports_finishes_and_is_repaired() {
    local on_host='s|^    spec:$|    spec:\n      hostNetwork: true|'
    given_cluster
    spread_web 1 "$on_host" | machine_exec m1 shoal apply -f -
    await_ready m1 4
    spread_web 1 "$on_host; s|web:1|web:2|" | machine_exec m2 shoal apply -f -
    expect_soon 30 "all are new" all_run shoal.example/web:2
    for image in none:1 none:2; do
        spread_web 1 "$on_host; s|web:1|$image|" | machine_exec m3 shoal apply -f -
        expect_soon 10 "maxSurge + maxUnavailable pods wait for $image" eval "[[ \$(pods m1 '[.items[] | select(image == \"shoal.example/$image\")] | length') == 2 ]]"
    done
    spread_web 1 "$on_host" | machine_exec m4 shoal apply -f -
    expect_soon 30 "repaired" all_run shoal.example/web:1
    machine_exec m1 shoal delete deployment web-1
    then_clean
}

# The failure is reported in kubectl's words, and a rollback restores the working version.
case_a_rollout_that_fails_is_told_and_undone() {
    local broken='s|^spec:$|spec:\n  progressDeadlineSeconds: 4|; s|web:1|none:1|'
    given_cluster
    kubectl_start
    spread_web 1 | machine_exec m1 shoal apply -f - --wait
    expect_soon 10 "the first version is known to work" eval 'k m2 rollout history deployment/web-1 >/dev/null && machine_exec m2 shoal rollout history deployment/web-1 | grep complete'
    spread_web 1 "$broken" | machine_exec m1 shoal apply -f -
    expect_fail 1 k m2 rollout status deployment/web-1 --timeout=60s
    expect_match "what kubectl says" "exceeded its progress deadline" "$output"
    expect_fail 1 machine_exec m3 shoal rollout status deployment/web-1
    expect_match "what shoal says" "the rollout of deployment.apps/web-1 failed" "$output"
    machine_exec m1 shoal annotate deployment/web-1 shoal.dev/undo-on-failure=true
    spread_web 1 "$broken; s|none:1|none:2|" | machine_exec m1 shoal apply -f -
    expect_fail 1 machine_exec m3 shoal rollout status deployment/web-1
    expect_soon 10 "all run what worked" all_run shoal.example/web:1
    machine_exec m1 shoal delete deployment web-1
    then_clean
}
