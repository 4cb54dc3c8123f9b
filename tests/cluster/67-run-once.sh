# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# Work that must not run twice, as users see it. The simulator covers the long waits and the races (--run-once).

_sleeper='terminationGracePeriodSeconds: 1, containers: [{name: c, image: "shoal.example/busybox:1", command: [sleep, "600"]}]'
_pod_field() { machine_exec "$1" shoal get pod "$2" -o json | jq -r "$3"; }
_status_mentions() { grep -q "$2" <<<"$(machine_exec "$1" shoal status)"; }

_result_of() { _pod_field m3 "$1" '.status | "\(.phase) \(.containerStatuses[0].state.terminated.exitCode) \(.conditions[0].reason)"'; }

case_a_finalizer_keeps_the_result_of_an_evicted_pod() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'END'
{apiVersion: v1, kind: Pod, metadata: {name: kept, finalizers: [example.com/keep]}, spec: {nodeName: m4, containers: [{name: c,
  image: "shoal.example/busybox:1", command: [sh, -c, "trap 'echo bye; exit 7' TERM; sleep 600 & wait"]}]}}
END
    await_ready m1 1
    expect_soon 10 "the shell has set its trap" machine_exec m2 shoal exec kept -- pidof sleep
    machine_exec m2 shoal drain m4 --force
    expect_soon 20 "the pod has failed" eval '[[ $(_result_of kept) == "Failed 7 EvictionByEvictionAPI" ]]'
    expect_equal "its log" bye "$(final_log m3 kept)"
    machine_exec m1 shoal uncordon m4
    kubectl_start
    k m1 patch pod kept --type merge -p '{"metadata": {"finalizers": null}}'
    then_clean
}

case_run_once_work_survives_a_partition_and_a_power_cut() {
    local waiting
    given_cluster
    machine_exec m1 shoal apply -f - <<END
{apiVersion: v1, kind: Pod, metadata: {name: once}, spec: {restartPolicy: Never, nodeName: m4, $_sleeper}}
---
{apiVersion: batch/v1, kind: Job, metadata: {name: patient}, spec: {template: {spec: {restartPolicy: Never, nodeName: m4,
  tolerations: [{operator: Exists}], $_sleeper}}}}
---
{apiVersion: batch/v1, kind: CronJob, metadata: {name: yearly}, spec: {schedule: '0 0 29 2 *', concurrencyPolicy: Forbid,
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, $_sleeper}}}}}}
END
    expect_soon 30 "both run" eval '[[ $(pods m1 "[.items[] | select(ready)] | length") == 2 ]]'
    waiting=$(pods m1 '.items[].metadata.name | select(startswith("patient"))')

    await_replication
    machine_link_down m4
    expect_soon 20 "the Pod waits" _status_mentions m1 'pod/once.*waiting for unreachable node m4; the pod fails'
    expect_soon 5 "the Job waits" _status_mentions m1 "$waiting.*without a time limit"
    expect_soon 30 "the minority says why no run starts" _status_mentions m4 'no majority.*default/yearly'
    machine_exec m1 shoal delete pod "$waiting"
    machine_link_up m4
    cluster_await_members m4 5
    expect_soon 20 "the Pod continues" eval '[[ $(_pod_field m1 once ".status.containerStatuses[0].ready") == true ]]'
    expect_soon 30 "the deleted pod is stopped" eval '! machine_exec m4 shoal get pod "$waiting"'
    machine_exec m1 shoal delete job/patient cronjob/yearly

    machine_power_off m4
    machine_power_on m4
    cluster_agent_start m4
    cluster_await_members m1 5
    expect_soon 20 "the Pod fails" eval '[[ $(_pod_field m1 once .status.phase) == Failed ]]'
    machine_exec m1 shoal delete pod once
    expect_soon 10 "its record goes with it" eval '[[ -z $(machine_exec m2 shoal get jobprogresses -o name) ]]'
    then_clean
}
