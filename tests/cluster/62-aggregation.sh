# shellcheck shell=bash
# An extension API server on m6, which is also a metrics adapter.

_adapter_objects() {
    cat <<YAML
apiVersion: v1
kind: Service
metadata: {name: adapter}
spec: {ports: [{port: 443}]}
---
apiVersion: v1
kind: Endpoints
metadata: {name: adapter}
subsets: [{addresses: [{ip: $(machine_address m6)}], ports: [{port: 8443}]}]
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: thing}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: thing}
  maxReplicas: 4
  metrics: [{type: External, external: {metric: {name: queue}, target: {type: AverageValue, averageValue: "10"}}}]
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1beta1.external.metrics.k8s.io}
spec:
  group: external.metrics.k8s.io
  version: v1beta1
  groupPriorityMinimum: 100
  versionPriority: 100
  service: {namespace: default, name: adapter}
  caBundle: $(base64 -w0 "$MACHINES_DIR/shared/adapter.pem")
YAML
}

_adapter_is() { [[ $(machine_exec "$1" shoal get apiservice v1beta1.external.metrics.k8s.io) == *"$2"* ]]; }
_thing_wants() { [[ $(machine_exec m2 shoal get deployment thing -o 'jsonpath={.spec.replicas}') == "$1" ]]; }

case_a_metrics_adapter_is_aggregated_and_drives_an_autoscaler() {
    local shared=$MACHINES_DIR/shared token
    given_cluster
    cp -- "$SHOAL_ROOT/tests/cluster/adapter.py" "$shared/"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=adapter \
        -addext subjectAltName=DNS:adapter.default.svc -keyout "$shared/adapter.key" -out "$shared/adapter.pem" 2>/dev/null
    machine_exec m1 shoal get configmap -n kube-system extension-apiserver-authentication -o json |
        jq -r '.data["requestheader-client-ca-file"]' >"$shared/front-proxy.pem"
    machine_spawn m6 adapter python3 "$shared/adapter.py" "$shared"
    machine_exec m1 shoal apply -f - <"$SHOAL_ROOT/tests/cluster/kinds/deployments.yaml"
    _adapter_objects | machine_exec m1 shoal apply -f -

    expect_soon 30 "the adapter is available" _adapter_is m3 True
    token=$(machine_exec m1 shoal kubeconfig 2>/dev/null | awk '/token:/ && !seen++ {gsub(/"/, ""); print $2}')
    expect_match "a request in the user's name" '"value": "30".*"users": \["admin"\]' \
        "$(machine_exec m6 curl -sk -m 20 -H "Authorization: Bearer $token" -H "X-Remote-User: other" \
            "https://$(machine_address m3):6443/apis/external.metrics.k8s.io/v1beta1/namespaces/default/queue")"
    expect_soon 60 "the Deployment is scaled" _thing_wants 3

    machine_signal m6 adapter TERM
    machine_exec m1 shoal delete endpoints adapter
    expect_soon 20 "the adapter is unavailable" _adapter_is m1 MissingEndpoints
    machine_exec m1 shoal apply -f - <"$SHOAL_ROOT/tests/cluster/kinds/customresourcedefinitions.yaml"
    expect_match "other groups are still found" "No (things|resources)" "$(machine_exec m1 shoal get things 2>&1)"
    machine_exec m1 shoal admin state save "$shared/backup"
    machine_exec m1 shoal delete crd/things.example.com deployment/thing service/adapter hpa/thing
    expect_match "restore" "adapter in default restored" "$(machine_exec m1 shoal restore "$shared/backup" -A)"
    machine_exec m1 shoal delete crd/things.example.com deployment/thing service/adapter hpa/thing \
        apiservice/v1beta1.external.metrics.k8s.io
    then_clean
}
