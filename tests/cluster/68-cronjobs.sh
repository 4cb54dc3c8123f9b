# shellcheck shell=bash
# CronJobs. Schedules are tested in tests/unit/model and tests/unit/core/controllers, which need not wait for real minutes. Uses
# kubectl as in 77-kubectl.sh. That version predates batch/v1 CronJobs, so it can show them but not create Jobs from
# them.

case_a_cronjob_runs_when_asked() {
    given_cluster
    kubectl_start
    offline_example nightly-training.yaml | machine_exec m1 shoal apply -f -
    machine_exec m1 shoal apply -f - <"$SHOAL_ROOT/tests/cluster/kinds/cronjobs.yaml"
    await_replication
    expect_match "columns" "nightly-training +30 2 \* \* \* +.*False +0 +<none>" "$(k m3 get cronjobs)"
    expect_match "suspended" "thing +0 3 \* \* \* +.*True +0 +<none>" "$(machine_exec m4 shoal get cj)"
    machine_exec m2 shoal create job now --from cronjob/nightly-training
    machine_exec m5 shoal create job again --from cronjob/nightly-training
    k m3 wait --for=condition=complete job/now job/again --timeout=60s
    await_replication
    expect_match "its log" "epoch 3: loss 0.3" "$(final_log m4 job/now)"
    machine_exec m1 shoal set image cronjob/thing main=shoal.example/busybox:2
    expect_equal "its image" "shoal.example/busybox:2" \
        "$(k m2 get cronjob thing -o 'jsonpath={.spec.jobTemplate.spec.template.spec.containers[0].image}')"
    expect_match "its jobs" "again.*now" "$(machine_exec m2 shoal get jobs -o name | tr '\n' ' ')"
    k m1 delete cronjobs --all
    expect_soon 10 "its jobs go with it" _has_no_jobs m2
    then_clean
}
_has_no_jobs() { [[ -z $(machine_exec "$1" shoal get jobs -o name) ]]; }
