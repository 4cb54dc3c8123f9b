# shellcheck shell=bash
# DaemonSets, which run one pod on each node.

apply_daemon() { # VIA IMAGE [AT_A_TIME]
    machine_exec "$1" shoal apply -f - <<YAML
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: watch}
spec:
  selector: {matchLabels: {app: watch}}
  updateStrategy: {rollingUpdate: {maxUnavailable: ${3:-1}}}
  template:
    metadata: {labels: {app: watch}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: 'shoal.example/$2'}]
---
apiVersion: v1
kind: Service
metadata: {name: watch}
spec: {clusterIP: None, selector: {app: watch}, ports: [{port: 8080}]}
YAML
}
# Prints the nodes that have a Ready pod with that image.
_daemons() { pods "$1" "[.items[] | select(ready and image == \"shoal.example/$2\") | .spec.nodeName] | sort | join(\" \")"; }
_daemons_are() { [[ $(_daemons "$1" "$2") == "$3" ]]; }

case_each_machine_runs_one_pod_of_a_daemonset() {
    given_cluster
    kubectl_start
    machine_exec m2 shoal cordon m3
    apply_daemon m1 web:1
    expect_soon 20 "one on each machine" _daemons_are m4 web:1 "m1 m2 m3 m4 m5"
    machine_exec m2 shoal uncordon m3
    await_replication
    expect_equal "its Service has them all" 5 \
        "$(machine_exec m5 shoal get endpoints watch -o json | jq '[.subsets[].addresses[]] | length')"

    machine_power_off m5
    expect_soon 20 "nobody takes the place of a dead machine" _daemons_are m1 web:1 "m1 m2 m3 m4"
    machine_power_on m5
    cluster_agent_start m5
    cluster_await_members m1 5
    expect_soon 20 "it gets its pod back" _daemons_are m1 web:1 "m1 m2 m3 m4 m5"

    apply_daemon m3 web:2
    expect_match "rollout" "successfully rolled out" "$(k m4 rollout status daemonset/watch --timeout=40s)"
    expect_equal "all are new" "m1 m2 m3 m4 m5" "$(_daemons m4 web:2)"
    await_replication
    expect_match "columns" "watch +5 +5 +5 +5 +5 +<none>" "$(k m5 get ds)"
    machine_exec m2 shoal delete daemonset watch
    machine_exec m2 shoal delete service watch
    then_clean
}
