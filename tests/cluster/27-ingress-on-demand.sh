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
    sleep 30 # The idle window.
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

# A server without a readiness probe that listens 3 s after it starts, and that only pods labeled "friend" may reach.
# /cgi-bin/pause?N sends a line, is silent for N seconds, and sends another.
direct_server() {
    cat <<'YAML'
apiVersion: v1
kind: ConfigMap
metadata: {name: direct}
data: {pause: "#!/bin/sh\nprintf 'Content-Type: text/plain\\r\\n\\r\\nfirst '; sleep $QUERY_STRING; echo last\n"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: direct}
spec:
  selector: {matchLabels: {app: direct}}
  template:
    metadata:
      labels: {app: direct}
      annotations: {shoal.dev/finish-requests: "true", shoal.dev/idle-connection-seconds: "2"}
    spec:
      terminationGracePeriodSeconds: 300
      volumes: [{name: scripts, configMap: {name: direct, defaultMode: 0755}}]
      containers:
      - name: main
        image: shoal.example/busybox:1
        command: [sh, -c, 'trap exit TERM; sleep 3; httpd -f -p 8080 -h /www & wait']
        volumeMounts: [{name: scripts, mountPath: /www/cgi-bin}]
---
apiVersion: v1
kind: Service
metadata: {name: direct}
spec: {type: NodePort, selector: {app: direct}, ports: [{port: 80, targetPort: 8080, nodePort: 30203}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: direct}
spec: {rules: [{host: direct.example, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: direct, port: {number: 80}}}}]}}]}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: direct}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: direct}
  minReplicas: 0
  maxReplicas: 1
  behavior: {scaleDown: {stabilizationWindowSeconds: 0}}
  metrics:
  - type: Object
    object:
      describedObject: {apiVersion: v1, kind: Service, name: direct}
      metric: {name: concurrent-requests}
      target: {type: AverageValue, averageValue: 8}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: direct}
spec: {podSelector: {matchLabels: {app: direct}}, ingress: [{from: [{podSelector: {matchLabels: {app: friend}}}]}]}
YAML
    printf -- '---\n{apiVersion: v1, kind: Pod, metadata: {name: %s, labels: {app: %s}}, spec: {terminationGracePeriodSeconds: 0,
        containers: [{name: main, image: "shoal.example/busybox:1", command: [sleep, "9999"]}]}}\n' friend friend denied denied
}

direct_pod() { pods m1 '.items[] | select(.metadata.labels.app == "direct" and .metadata.deletionTimestamp == null) | .metadata.name'; }
# ask_direct POD SECONDS PAUSE
ask_direct() { machine_exec m1 shoal exec "$1" -- timeout "$2" wget -qO- "http://direct/cgi-bin/pause?$3" 2>&1 || true; }

case_connections_wake_a_deployment_and_requests_outlast_its_pod() {
    local pod stream
    given_cluster
    direct_server | machine_exec m1 shoal apply -f -
    await_ready m1 3
    expect_soon 100 "the idle Deployment has no pod" eval '[[ $(pods_of_app direct) == 0 ]]'
    expect_no_match "the response to a denied client" 'first|refused' "$(ask_direct denied 4 0)"
    expect_equal "the pods that it woke" 0 "$(pods_of_app direct)"
    expect_equal "the response that wakes the Deployment" 'first last' "$(ask_direct friend 60 0)"
    expect_no_match "the response to a denied client" first "$(ask_direct denied 2 0)"
    pod=$(direct_pod)
    expect_equal "a response that outlasts the idle window" 'first last' "$(ask_direct friend 120 90)"
    expect_equal "the pod that served it" "$pod" "$(direct_pod)"

    # The pause is longer than the idle time of connections, and another connection stays open without a request.
    machine_spawn m2 idle-client bash -c "exec 3<>/dev/tcp/$(machine_address m2)/30203; sleep 50"
    exec {stream}< <(machine_exec m6 curl -sN -m 60 -H 'Host: direct.example' "http://$(machine_address m3)/cgi-bin/pause?15")
    read -r -d ' ' -u "$stream"
    machine_exec m1 shoal rollout restart deployment/direct
    expect_equal "the rest of the stream" last "$(cat <&"$stream")"
    exec {stream}<&-
    expect_soon 15 "the old pod stops" eval '[[ $(pods_of_app direct) == 1 && $(direct_pod) != "$pod" ]]'
    machine_signal m2 idle-client TERM

    machine_exec m1 shoal delete networkpolicy direct
    expect_soon 120 "the Deployment is idle again" eval '[[ $(pods_of_app direct) == 0 ]]'
    expect_equal "the response at the node port" 'first last' \
        "$(machine_exec m6 curl -sS -m 60 "http://$(machine_address m2):30203/cgi-bin/pause?0")"
    direct_server | machine_exec m1 shoal delete --ignore-not-found -f -
    then_clean
}

# gpu_model NAME: the server of `direct_server` with a GPU and few settings. It exits at once on SIGTERM.
gpu_model() {
    direct_server | sed -e '/kind: NetworkPolicy/,$d' | sed -e '$d' -e "s/direct/$1/g" -e '/finish-requests/d; /behavior:/d' \
        -e 's/type: NodePort, //; s/, nodePort: 30203//; s/sleep 3; //' \
        -e 's/terminationGracePeriodSeconds: 300/priorityClassName: serving/' \
        -e '/volumeMounts:/a\        readinessProbe: {httpGet: {path: "/cgi-bin/pause?0", port: 8080}, periodSeconds: 1}' \
        -e '/volumeMounts:/a\        resources: {limits: {nvidia.com/gpu: 1}}'
}
gpu_sharers() {
    echo '{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: serving}, value: 100}'$'\n---'
    gpu_model alpha
    gpu_model beta
    echo '{apiVersion: batch/v1, kind: Job, metadata: {name: gaps}, spec: {template: {metadata: {labels: {app: gaps}}, spec: {
        restartPolicy: Never, terminationGracePeriodSeconds: 0, containers: [{name: main, image: "shoal.example/busybox:1",
        command: [sleep, "9999"], resources: {limits: {nvidia.com/gpu: 1}}}]}}}}'
}
# ask_model NAME MACHINE PAUSE
ask_model() { machine_exec m6 curl -sN -m 60 -H "Host: $1.example" "http://$(machine_address "$2")/cgi-bin/pause?$3"; }
gpu_holder() { pods m2 '.items[] | select(ready) | .metadata.labels.app'; }

case_two_models_and_a_job_share_one_gpu() {
    local stream status=0
    given_cluster
    gpu_install m2
    gpu_plug m2 3b 0
    gpu_rescan m2
    gpu_sharers | machine_exec m1 shoal apply -f -
    machine_spawn m6 monitor sh -c "while sleep 1; do curl -s -m 1 -H 'Host: alpha.example' $(machine_address m1)/health; done"
    expect_soon 40 "the Job gets the idle GPU" eval '[[ $(gpu_holder) == gaps ]]'
    expect_soon 10 "the proxy responds for the sleeping model" grep -q 'starts on demand' "$(machine_log m6 monitor)"
    machine_signal m6 monitor TERM
    exec {stream}< <(ask_model alpha m1 9)
    read -r -d ' ' -u "$stream"
    expect_equal "the response through the other model's Service" 'first last' "$(machine_exec m3 curl -sS -m 60 \
        "http://$(machine_exec m3 shoal get service beta -o json | jq -r .spec.clusterIP)/cgi-bin/pause?0")"
    expect_equal "the rest of the first model's response" last "$(cat <&"$stream")"
    exec {stream}<&-

    machine_exec m1 shoal patch deployment beta --type merge -p '{"spec": {"strategy": {"type": "Recreate", "rollingUpdate": null}}}'
    machine_exec m1 shoal set image deployment/beta main=127.0.0.1:1/missing:1
    expect_soon 20 "the old pod serves until the image is there" \
        eval 'ask_model beta m3 0 | grep last && machine_exec m1 shoal describe pods | grep "the update waits.*missing"'
    machine_exec m1 shoal set image deployment/beta main=shoal.example/busybox:1
    machine_exec m1 shoal rollout restart deployment/beta
    expect_soon 20 "the old pod stops" eval '[[ $(pods m3 ".items[] | select(ready) | .metadata.annotations") == *restartedAt* ]]'
    expect_equal "the response of the new pod" 'first last' "$(ask_model beta m3 0)"

    machine_exec m1 shoal patch deployment alpha --type json -p '[{"op": "add", "path": "/spec/template/spec/initContainers",
        "value": [{"name": "crash", "image": "shoal.example/busybox:1", "command": ["false"]}]}]'
    machine_exec m3 curl -sS -m 60 "http://$(machine_exec m3 shoal get service alpha -o json | jq -r .spec.clusterIP)/" || status=$?
    expect_equal "curl's status for a model that crashes" 7 "$status"

    expect_soon 40 "the Job resumes" eval '[[ $(gpu_holder) == gaps ]]'
    expect_equal "its failures" 0 "$(machine_exec m1 shoal get job gaps -o json | jq '.status.failed // 0')"
    gpu_sharers | machine_exec m1 shoal delete -f -
    then_clean
    gpu_uninstall m2
}
