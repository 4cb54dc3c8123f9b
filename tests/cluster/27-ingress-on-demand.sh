# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# Autoscaling to zero and back, and on the metrics that pods expose.

# queue_server NAME POD_FIELDS: a Deployment whose pods each report a queue of 12, with a target of 4.
queue_server() {
    cat <<YAML
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: $1}
spec:
  selector: {matchLabels: {app: $1}}
  template:
    metadata:
      labels: {app: $1}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8123", prometheus.io/path: /stats}
    spec:
      $2
      terminationGracePeriodSeconds: 0
      containers:
      - name: main
        image: shoal.example/busybox:1
        command: [sh, -c]
        args:
        - mkdir /www && cd /www && (seq 50000; echo 'llm:waiting{model="a"} 12') >stats && exec httpd -f -p 8123
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: $1}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: $1}
  maxReplicas: 3
  metrics: [{type: Pods, pods: {metric: {name: "llm:waiting"}, target: {type: AverageValue, averageValue: 4}}}]
YAML
}

pods_of_app() { pods m1 "[.items[] | select(.metadata.labels.app == \"$1\")] | length"; }

# first_requests COUNT: sends them from m6 to all nodes at once, and prints the count of each status.
first_requests() {
    local name
    local -a addresses=()
    for name in $(cluster_names); do addresses+=("$(machine_address "$name")"); done
    machine_exec m6 python3 "$SHOAL_ROOT/scripts/lib/burst.py" "$1" on-demand.example "${addresses[@]}" | cut -d' ' -f1
}

case_a_deployment_scales_to_zero_and_wakes_for_1000_requests() {
    given_cluster
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/on-demand.yaml"
    { queue_server queue '' && queue_server on-host 'hostNetwork: true'; } | machine_exec m1 shoal apply -f -
    await_ready m1 3
    sleep 30
    expect_soon 60 "the idle Deployment has no pod" eval '[[ $(pods_of_app on-demand) == 0 ]]'
    machine_exec m2 shoal label deployment on-demand edited=while-idle
    expect_equal "the statuses" '{"200":1000}' "$(first_requests 1000)"

    expect_soon 60 "the queue adds pods" eval '[[ $(pods_of_app queue) == 3 ]]'
    expect_equal "the pods on the host network, which are not scraped" 1 "$(pods_of_app on-host)"

    machine_exec m1 shoal scale deployment on-demand --replicas 0
    expect_soon 30 "the user's count applies" eval '[[ $(pods_of_app on-demand) == 0 ]]'
    expect_equal "the statuses without an active autoscaler" '{"503":5}' "$(first_requests 5)"
    machine_exec m1 shoal delete -f "$SHOAL_ROOT/examples/on-demand.yaml"
    machine_exec m1 shoal delete hpa/queue hpa/on-host deployment/queue deployment/on-host
    then_clean
}
