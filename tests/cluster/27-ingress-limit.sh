# shellcheck shell=bash
# A limit on concurrent requests, from the annotation to the connections between the nodes' proxies.
# shellcheck disable=SC2119 # The Gateway needs no further definitions.
source "$SHOAL_ROOT/tests/lib/gateway.sh"

# Two pods that respond with "overlap" to a request that arrives during another.
single_request_server() {
    cat <<'YAML'
apiVersion: v1
kind: ConfigMap
metadata: {name: single}
data: {work: "#!/bin/sh\nr=overlap; mkdir /lock && sleep 0.2 && rmdir /lock && r=alone\nprintf 'Content-Type: text/plain\\r\\n\\r\\n%s\\n' $r\n"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: single}
spec:
  replicas: 2
  selector: {matchLabels: {app: single}}
  template:
    metadata: {labels: {app: single}}
    spec:
      terminationGracePeriodSeconds: 0
      volumes: [{name: scripts, configMap: {name: single, defaultMode: 0755}}]
      containers:
      - name: main
        image: shoal.example/busybox:1
        command: [httpd, -f, -p, "8080", -h, /www]
        volumeMounts: [{name: scripts, mountPath: /www/cgi-bin}]
---
apiVersion: v1
kind: Service
metadata: {name: single}
spec: {selector: {app: single}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: single}
spec: {defaultBackend: {service: {name: single, port: {name: http}}}}
YAML
}

single_request_gateway() {
    printf -- '---\n{apiVersion: gateway.networking.k8s.io/v1, kind: %s, metadata: {name: single}, spec: {%s}}\n' \
        GatewayClass 'controllerName: shoal.dev/gateway' \
        Gateway 'gatewayClassName: single, listeners: [{name: http, port: 80, protocol: HTTP}]' \
        HTTPRoute 'parentRefs: [{name: single}], rules: [{backendRefs: [{name: single, port: 80}]}]'
}

# _burst_gives TEXT: sends four requests to each node at once, and compares the distinct responses.
_burst_gives() {
    local name
    local -a urls=()
    for name in $(cluster_names); do urls+=("http://$(machine_address "$name")/cgi-bin/work?[1-4]"); done
    [[ $(machine_exec m6 curl --no-progress-meter -m 20 -Z --parallel-immediate "${urls[@]}" </dev/null 2>&1 | sort -u | xargs) == "$1" ]]
}

case_a_request_limit_holds_across_nodes() {
    given_cluster
    single_request_server | machine_exec m1 shoal apply -f -
    await_ready m1 2
    expect_soon 30 "requests overlap without a limit" _burst_gives "alone overlap"
    expect_fail 1 machine_exec m1 shoal annotate service/single shoal.dev/max-concurrent-requests=0
    machine_exec m1 shoal annotate service/single shoal.dev/max-concurrent-requests=1
    expect_soon 30 "the limit applies" _burst_gives alone
    _burst_gives alone || fail "requests overlapped or failed"

    machine_exec m1 shoal delete ingress single
    gateway_definitions | machine_exec m1 shoal apply -f -
    single_request_gateway | machine_exec m1 shoal apply -f -
    await_replication
    expect_soon 30 "the limit applies to a Gateway" _burst_gives alone
    _burst_gives alone || fail "requests through the Gateway overlapped or failed"
    gateway_definitions | machine_exec m1 shoal delete -f -
    single_request_server | machine_exec m1 shoal delete --ignore-not-found -f -
    then_clean
}
