# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# Pods that once crashed or hung their node's agent, or filled its disk unnoticed.

hostile_pod() { machine_exec m2 shoal get pod "$1" -o json | jq -r "$2"; }

case_a_termination_message_that_is_not_utf8_is_repaired() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: bytes}
spec:
  restartPolicy: Never
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [sh, -c, 'for i in `seq 600`; do printf "\200"; done >/dev/termination-log']
YAML
    expect_soon 20 "the pod succeeds" eval '[[ $(hostile_pod bytes .status.phase) == Succeeded ]]'
    expect_match "its message" '^[?]{600}$' "$(hostile_pod bytes '.status.containerStatuses[0].state.terminated.message')"
    machine_exec m1 shoal delete pod/bytes
    then_clean
}

case_what_a_pod_writes_to_etc_hosts_counts_as_its_disk_usage() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: hosts}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: main
    image: shoal.example/busybox:1
    resources: {limits: {ephemeral-storage: 1Mi}}
    command: [sh, -c, 'dd if=/dev/zero of=/etc/hosts bs=1M count=3; sleep 1000']
YAML
    expect_soon 20 "the pod is evicted" eval '[[ $(hostile_pod hosts .status.reason) == Evicted ]]'
    machine_exec m1 shoal delete pod/hosts
    then_clean
}

apply_many_keys() { # VALUE
    jq -n --arg value "$1" '{apiVersion: "v1", kind: "ConfigMap", metadata: {name: "many"},
        data: ([range(500) | {key: "k\(.)", value: $value}] | from_entries)}' | machine_exec m1 shoal apply -f -
}
many_says() { machine_exec m3 shoal logs many | grep -x "$1"; }

# This many files are written by a background job, not by the event loop.
case_a_pod_gets_hundreds_of_config_files_and_sees_them_change() {
    given_cluster
    apply_many_keys old
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: many}
spec:
  terminationGracePeriodSeconds: 0
  volumes: [{name: v, configMap: {name: many}}]
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [sh, -c, 'while :; do echo $(ls /v | wc -l) $(cat /v/k499); sleep 0.2; done']
    volumeMounts: [{name: v, mountPath: /v}]
YAML
    expect_soon 20 "the files" many_says "500 old"
    apply_many_keys new
    expect_soon 20 "the files follow the change" many_says "500 new"
    machine_exec m1 shoal delete pod/many configmap/many
    then_clean
}
