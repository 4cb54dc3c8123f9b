# shellcheck shell=bash
# Service accounts: a program in a pod calls the API with the official client library, and RBAC limits what it can do.

# The client library is mounted into the pod from the host.
_reporter() {
    cat <<'YAML'
apiVersion: v1
kind: ServiceAccount
metadata: {name: reporter}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: pod-reader}
rules: [{apiGroups: [""], resources: [pods], verbs: [get, list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reporter}
subjects: [{kind: ServiceAccount, name: reporter}]
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: pod-reader}
YAML
}
_reporting_pod() {
    local loader
    loader=$(host_loader | sed 's,^/usr,/machine,')
    cat <<YAML
apiVersion: v1
kind: ConfigMap
metadata: {name: report}
data:
  report.py: |
    from kubernetes import client, config
    config.load_incluster_config()
    core = client.CoreV1Api()
    print("pods:", *(pod.metadata.name for pod in core.list_namespaced_pod("default").items), flush=True)
    try:
        core.list_node()
    except client.ApiException as error:
        print("nodes:", error.status, flush=True)
    named = client.Configuration.get_default_copy()
    named.host = "https://kubernetes.default.svc"
    print("by name:", client.VersionApi(client.ApiClient(named)).get_code().major, flush=True)
---
apiVersion: v1
kind: Pod
metadata: {name: reporter}
spec:
  serviceAccountName: reporter
  restartPolicy: OnFailure
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [$loader, --library-path, ${loader%/*}, /machine/bin/python3, /report/report.py]
    env:
    - {name: PYTHONHOME, value: /machine}
    - {name: OPENSSL_MODULES, value: ${loader%/*}/ossl-modules}
    - {name: PYTHONPATH, value: /machine/lib/python3/dist-packages}
    - {name: PYTHONDONTWRITEBYTECODE, value: "1"}
    volumeMounts:
    - {name: usr, mountPath: /machine, readOnly: true}
    - {name: ssl, mountPath: /etc/ssl, readOnly: true} # Some versions of requests load the CA bundle on import.
    - {name: report, mountPath: /report}
  volumes: [{name: usr, hostPath: {path: /usr}}, {name: ssl, hostPath: {path: /etc/ssl}}, {name: report, configMap: {name: report}}]
YAML
}

_reports() { machine_exec m2 shoal logs reporter 2>/dev/null | grep -x "$1"; }

case_a_program_in_a_pod_uses_the_api_as_its_service_account() {
    given_cluster
    kubectl_start
    _reporting_pod | machine_exec m1 shoal apply -f -
    expect_soon 20 "it says what is missing" eval 'machine_exec m3 shoal describe pod reporter | grep "serviceaccount \"reporter\" not found"'
    _reporter | machine_exec m2 shoal apply -f -
    expect_soon 60 "it lists its namespace's pods" _reports "pods: reporter"
    expect_soon 10 "and nothing else" _reports "nodes: 403"
    expect_soon 10 "also by name" _reports "by name: 1"
    await_replication
    expect_match "can-i" "^yes" "$(k m4 auth can-i list pods --as system:serviceaccount:default:reporter)"
    expect_match "can-i not" "^no" "$(k m4 auth can-i delete pods --as system:serviceaccount:default:reporter || true)"
    { _reporter && echo --- && _reporting_pod; } | machine_exec m1 shoal delete -f -
    then_clean
}

case_a_token_of_a_service_account_opens_every_member_until_the_account_is_deleted() {
    local token name
    given_cluster
    kubectl_start
    k m1 create serviceaccount ci
    k m2 create rolebinding ci --clusterrole=view --serviceaccount=default:ci
    token=$(machine_exec m3 curl -s --unix-socket /run/shoal/shoal.sock -d '{"spec":{"expirationSeconds":600}}' \
        http://shoal/api/v1/namespaces/default/serviceaccounts/ci/token | jq -r .status.token)
    await_replication
    for name in m1 m5; do
        expect_equal "$name" 200 "$(_status_of "$token" "$name" /api/v1/namespaces/default/pods)"
        expect_equal "another namespace at $name" 403 "$(_status_of "$token" "$name" /api/v1/namespaces/kube-system/pods)"
    done
    k m4 delete serviceaccount ci
    for name in $(cluster_names); do
        expect_soon 20 "$name refuses it" eval "[[ \$(_status_of '$token' $name /api/v1/namespaces/default/pods) == 401 ]]"
    done
    k m1 delete rolebinding ci
    then_clean
}
# _status_of TOKEN NAME PATH
_status_of() {
    machine_exec m6 curl -sk -o /dev/null -w '%{http_code}' -H "Authorization: Bearer $1" "https://$(machine_address "$2"):6443$3"
}
