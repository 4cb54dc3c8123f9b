# shellcheck shell=bash
# Jobs, whose pods run to completion. Uses kubectl as in 77-kubectl.sh.

apply_job() { # NAME SPEC COMMAND [POD FIELD [POD FIELD]]
    machine_exec m2 shoal apply -f - <<YAML
apiVersion: batch/v1
kind: Job
metadata: {name: $1}
spec:
  $2
  template:
    spec:
      restartPolicy: Never
      ${4:-}
      ${5:-}
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: 'shoal.example/busybox:1', command: [/bin/sh, -c, '$3']}]
YAML
}
_is_gone_pod() { [[ $(machine_exec "$1" shoal get pods -o name) != *"$2"* ]]; }

case_a_job_finishes_each_index_once() {
    local name
    given_cluster
    kubectl_start
    expect_match "the plan" "2 pods start.*2 pods do not start now: .*parallelism" \
        "$(machine_exec m1 shoal apply --dry-run -f "$SHOAL_ROOT/examples/sum.yaml")"
    offline_example sum.yaml | machine_exec m1 shoal apply -f -
    expect_match "waited for" "condition met" "$(k m3 wait --for=condition=complete job/sum --timeout=60s)"
    await_replication
    expect_match "columns" "sum +(Complete +)?4/4" "$(k m4 get jobs)"
    expect_equal "four pods" 4 "$(pods m5 '.items | length')"
    name=$(pods m5 '.items[] | select(.metadata.labels["batch.kubernetes.io/job-completion-index"] == "3") | .metadata.name')
    expect_equal "a finished pod's log" "part 3: 300" "$(final_log m2 "$name")"
    expect_match "logs by job" "part [0-3]: " "$(k m1 logs job/sum)" # The log is final.
    k m2 delete job sum
    then_clean
}

_retired_count_is() { [[ $(machine_exec "$1" ls /var/lib/shoal/retired | wc -l) == "$2" ]]; }

case_a_finished_pod_keeps_only_its_status_and_logs() {
    local name status interruption
    given_cluster
    machine_exec m2 shoal apply -f - <<YAML
apiVersion: batch/v1
kind: Job
metadata: {name: twice}
spec:
  template:
    spec:
      restartPolicy: OnFailure
      nodeName: m2
      volumes: [{name: d, emptyDir: {}}]
      containers:
        - name: main
          image: shoal.example/busybox:1
          command: [/bin/sh, -c, 'test -e /d/f && exec echo second; touch /d/f; echo first; exit 1']
          volumeMounts: [{name: d, mountPath: /d}]
YAML
    expect_soon 30 "the pod is retired" _retired_count_is m2 1
    name=$(pods m2 '.items[0].metadata.name') status=$(pods m2 '.items[0].status')
    for interruption in none restart reboot; do
        [[ $interruption != restart ]] || machine_signal m2 agent TERM
        [[ $interruption != reboot ]] || { machine_power_off m2 && machine_power_on m2; }
        [[ $interruption == none ]] || cluster_agent_start m2
        expect_equal "$interruption: the status" "$status" "$(pods m2 '.items[0].status')"
        expect_equal "$interruption: the log" second "$(final_log m2 "$name")"
        expect_equal "$interruption: the previous log" first "$(final_log m2 --previous "$name")"
    done
    cluster_await_members m2 "$CLUSTER_SIZE"
    expect_match "the history" "first.*second" "$(final_log m2 --since 1h job/twice)"
    machine_exec m2 shoal delete job twice
    expect_soon 30 "the pod is removed" _retired_count_is m2 0
    then_clean
}

case_a_job_fails_as_it_says() {
    given_cluster
    kubectl_start
    apply_job broken 'backoffLimit: 0' 'echo sorry; exit 3'
    apply_job fatal 'podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [42]}}]}' 'exit 42'
    apply_job late 'activeDeadlineSeconds: 2' 'sleep 1000'
    apply_job brief 'ttlSecondsAfterFinished: 1' 'true'
    k m3 wait --for=condition=failed job/broken job/fatal job/late --timeout=60s
    await_replication
    expect_equal "reasons" "BackoffLimitExceeded PodFailurePolicy DeadlineExceeded" \
        "$(k m4 get jobs broken fatal late -o 'jsonpath={.items[*].status.conditions[0].reason}')"
    expect_equal "the log of what failed" "sorry" "$(k m5 logs job/broken)" # The log is final.
    expect_soon 10 "what was late is stopped" _is_gone_pod m1 late
    expect_match "why nothing runs" "the Job has finished" "$(machine_exec m1 shoal why job/late)"
    expect_soon 20 "what is over goes by itself" _is_gone_pod m1 brief
    k m1 delete jobs --all
    then_clean
}

_jobs_are() { [[ $(machine_exec m1 shoal get jobs -o json | jq -r '[.items[].status | .conditions[0].reason // .ready] | join(" ")') == "$1" ]]; }

case_a_disruption_fails_a_job_only_by_its_rule() {
    local rule='podFailurePolicy: {rules: [{action: FailJob, onPodConditions: [{type: DisruptionTarget}]}]}'
    local near='affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference:'
    near+=' {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [m5]}]}}]}}'
    given_cluster
    apply_job deleted "$rule" 'sleep 1000'
    apply_job lost "$rule" 'sleep 1000' 'nodeName: m5' "$(tolerate_silence 0)"
    apply_job patient "backoffLimit: 0
  ${rule/FailJob/Ignore}" 'sleep 1000' "$near" "$(tolerate_silence 0)"
    await_ready m1 3
    machine_exec m1 shoal delete pods -l batch.kubernetes.io/job-name=deleted
    expect_soon 20 "a deleted pod ends its Job" _jobs_are "PodFailurePolicy 1 1"
    machine_power_off m5
    expect_soon 30 "a lost pod ends one Job, and has a replacement in the other" _jobs_are "PodFailurePolicy PodFailurePolicy 1"
    machine_power_on m5
    cluster_agent_start m5
    expect_soon 30 "the machine tells what it lost" eval 'machine_exec m1 shoal get pods | grep ContainerStatusUnknown'
    expect_soon 20 "all agree" digests_agree
    expect_equal "failures and pods" "0 1" "$(machine_exec m1 shoal get job patient -o json | jq -r '"\(.status.failed // 0) \(.status.active)"')"
    machine_exec m1 shoal delete jobs --all
    then_clean
}

case_a_job_without_retries_fails_instead_of_running_again() {
    given_cluster
    apply_job deleted 'backoffLimit: 0' 'sleep 1000'
    apply_job rebooted 'backoffLimit: 0' 'sleep 1000' 'nodeName: m5'
    await_ready m1 2
    machine_exec m1 shoal delete pods -l batch.kubernetes.io/job-name=deleted
    expect_soon 20 "a deleted pod ends its Job" _jobs_are "BackoffLimitExceeded 1"
    machine_power_off m5
    expect_soon 30 "the other Job waits for its node" _jobs_are "BackoffLimitExceeded 0"
    machine_power_on m5
    cluster_agent_start m5
    expect_soon 30 "the reboot ends it" _jobs_are "BackoffLimitExceeded BackoffLimitExceeded"
    machine_exec m1 shoal delete jobs --all
    then_clean
}

case_a_gang_finds_its_master() {
    local log
    given_cluster
    offline_example training.yaml | machine_exec m1 shoal apply -f -
    machine_exec m2 shoal wait job/training --for=condition=Complete --timeout=60s ||
        fail "$(machine_exec m2 shoal describe pods; machine_exec m2 shoal status)"
    await_replication
    log=$(final_log m3 "$(pods m3 '.items[] | select(.metadata.labels["batch.kubernetes.io/job-completion-index"] == "0") | .metadata.name')" | sort)
    expect_equal "who came to the master" $'worker 1 of 4\nworker 2 of 4\nworker 3 of 4' "$log"
    expect_equal "machines that took part" 4 "$(pods m3 '[.items[].spec.nodeName] | unique | length')"
    machine_exec m1 shoal delete job training
    then_clean
}
