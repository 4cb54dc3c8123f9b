# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2030,SC2031 # Conditions are passed to expect_soon as strings.
# Replica placement, and rollouts that need a resource that an old pod still holds.

# spread_web N [SED]: the Deployment web-N with four replicas, edited by the SED script.
spread_web() { sed "s|name: web\$|name: web-$1|; s|replicas: 10|replicas: 4|; ${2:-}" "$SHOAL_ROOT/examples/web.yaml"; }
# Prints the largest number of pods that one Deployment has on one machine, ignoring NOT_ON.
most_together() {
    pods m1 "[.items[] | select(.spec.nodeName != \"${1:-}\") | .metadata.ownerReferences[0].name + .spec.nodeName] | group_by(.) | map(length) | max"
}

# Succeeds if exactly four pods exist and all of them run IMAGE.
all_run() { [[ $(pods m1 "[.items[] | select(ready and image == \"$1\")] | length") == 4 && $(pods_count m1) == 4 ]]; }

case_replicas_are_on_different_machines_also_after_a_death() {
    local n
    given_cluster
    for n in 1 2 3; do spread_web "$n" | machine_exec "m$n" shoal apply -f -; done
    await_ready m1 12
    expect_equal "replicas of one deployment on one machine" 1 "$(most_together)"
    machine_power_off m5
    await_ready m1 12 m5 15
    expect_equal "the same without m5" 1 "$(most_together m5)"
    machine_power_on m5
    cluster_agent_start m5
    cluster_await_members m1 5
    machine_exec m1 shoal delete deployment web-1 web-2 web-3
    then_clean
}

# Each step needs the port that the previous step released. A pod with a bad image holds the only free port.
case_a_rollout_with_host_ports_and_its_repair_wait_for_nothing() {
    local on_host='s|^    spec:$|    spec:\n      hostNetwork: true|'
    given_cluster
    spread_web 1 "$on_host" | machine_exec m1 shoal apply -f -
    await_ready m1 4
    spread_web 1 "$on_host; s|web:1|web:2|" | machine_exec m2 shoal apply -f -
    expect_soon 12 "all are new" all_run shoal.example/web:2
    for image in none:1 none:2; do
        spread_web 1 "$on_host; s|web:1|$image|" | machine_exec m3 shoal apply -f -
        expect_soon 10 "one waits for $image" eval "[[ \$(pods m1 '[.items[] | select(image == \"shoal.example/$image\")] | length') == 1 ]]"
    done
    spread_web 1 "$on_host" | machine_exec m4 shoal apply -f -
    expect_soon 12 "repaired" all_run shoal.example/web:1
    machine_exec m1 shoal delete deployment web-1
    then_clean
}

case_pods_that_must_be_apart_wait_with_the_reason() {
    local rule='{podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}]}}'
    given_cluster
    spread_web 1 "s|^    spec:\$|    spec:\n      affinity: $rule|; s|replicas: 4|replicas: 6|" | machine_exec m2 shoal apply -f -
    await_ready m1 5
    expect_equal "pods on one machine" 1 "$(most_together)"
    await_replication
    expect_match "why the sixth waits" 'podAntiAffinity: a conflicting pod has the same kubernetes.io/hostname' \
        "$(machine_exec m4 shoal describe deployment web-1)"
    expect_match "what each node says" $'Slot .*\nNODE +VERDICT.*\nm3 +podAntiAffinity.*Next: the pod starts as soon as' \
        "$(machine_exec m4 shoal why web-1)"
    expect_equal "the same from another peer" "$(machine_exec m4 shoal why web-1)" "$(machine_exec m1 shoal why deployment/web-1)"
    expect_soon 20 "an event tells it" eval '[[ $(machine_exec m5 shoal events) == *podAntiAffinity* ]]'
    expect_soon 10 "the sixth is listed" eval '[[ $(pods m3 "[.items[] | select(.status.phase == \"Pending\")] | length") == 1 ]]'
    expect_match "of a pod that runs" 'runs the pod.*Next: the pod stays; if it had to leave m[1-5]' \
        "$(machine_exec m1 shoal why pod "$(pods m1 '[.items[] | select(ready)][0].metadata.name')")"
    expect_fail 1 machine_exec m1 shoal why nobody
    expect_match "what is not there" 'namespace default has no pod or workload named nobody' "$output"
    machine_exec m1 shoal delete deployment web-1
    then_clean
}

# Each machine has capacity for one of these pods.
case_an_important_pod_takes_the_place_of_another() {
    local milli class='s|^    spec:$|    spec:\n      priorityClassName: important|'
    given_cluster
    machine_exec m1 shoal apply -f - <<<'{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: important}, value: 1000}'
    milli=$(machine_exec m1 shoal get node m1 -o json | jq -r '.status.allocatable.cpu | if endswith("m") then .[:-1] | tonumber else tonumber * 1000 end * 3 / 5 | floor')
    spread_web 1 "s|replicas: 4|replicas: 5|; s|cpu: 10m|cpu: ${milli}m|" | machine_exec m1 shoal apply -f -
    await_ready m1 5
    spread_web 2 "s|replicas: 4|replicas: 2|; s|cpu: 10m|cpu: ${milli}m|; $class" | machine_exec m3 shoal apply -f -
    expect_soon 15 "the important ones run" eval '[[ $(pods m2 "[.items[] | select(ready and (.metadata.name | startswith(\"web-2\")))] | length") == 2 ]]'
    expect_equal "the others that still run" 3 "$(pods m2 '[.items[] | select(ready and (.metadata.name | startswith("web-1")))] | length')"
    await_replication
    expect_match "why the others wait" 'not enough cpu' "$(machine_exec m4 shoal why web-1)"
    machine_exec m1 shoal delete deployment web-2
    await_ready m1 5 '' 45 # a pod that is stopped just after its start may use all 30 s of its grace period
    expect_fail 1 machine_exec m1 shoal delete priorityclass system-node-critical
    machine_exec m1 shoal delete deployment web-1
    machine_exec m1 shoal delete priorityclass important
    then_clean
}

# on_machine MACHINE: prints the number of Ready pods on the machine.
on_machine() { pods m1 "[.items[] | select(ready and .spec.nodeName == \"$1\")] | length"; }

case_a_machine_that_comes_back_gets_work() {
    local n
    given_cluster
    machine_power_off m5
    for n in 1 2 3 4 5; do spread_web "$n" | machine_exec m1 shoal apply -f -; done
    await_ready m1 20 m5 20
    machine_power_on m5
    cluster_agent_start m5
    cluster_await_members m1 5
    expect_soon 20 "m5 has its share" eval '(($(on_machine m5) >= 3))'
    await_ready m1 20
    expect_equal "no more than its share" 1 "$(($(on_machine m5) <= 5))"
    machine_exec m1 shoal delete deployment web-1 web-2 web-3 web-4 web-5
    then_clean
}

case_a_plan_says_what_apply_then_does() {
    local pack='s|^metadata:$|metadata:\n  annotations: {shoal.dev/placement: pack}|; ' plan
    given_cluster
    plan=$(spread_web 1 "s|replicas: 4|replicas: 5|" | machine_exec m2 shoal apply --dry-run -f -)
    expect_match "before it is there" 'deployment.apps/web-1 created .dry run..*5 pods start on( m[1-5]){5}' "$plan"
    expect_fail 1 machine_exec m1 shoal get deployment web-1
    spread_web 1 "s|replicas: 4|replicas: 5|" | machine_exec m1 shoal apply -f -
    await_ready m1 5
    await_replication
    expect_match "the same again" 'unchanged .dry run..*5 pods stay' "$(spread_web 1 "s|replicas: 4|replicas: 5|" | machine_exec m3 shoal apply --dry-run -f -)"
    expect_match "another image, and fewer" 'configured .dry run..*4 pods are replaced.*1 pod stops' "$(spread_web 1 "s|web:1|web:2|" | machine_exec m3 shoal apply --dry-run -f -)"
    expect_equal "nothing has happened" 5 "$(pods_count m1)"
    spread_web 2 "$pack" | machine_exec m4 shoal apply -f -
    await_ready m1 9
    expect_equal "pods that pack are on one machine" 4 "$(most_together)"
    machine_exec m1 shoal delete deployment web-1 web-2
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
    await_replication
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
