# shellcheck shell=bash
# shellcheck disable=SC2016 # Hints have backticks, and conditions are passed to expect_soon as strings.
# `shoal status` gives a hint that fits each problem, and the commands in the hints run as printed.

# _hinted_workload NAME SCRIPT [CONTAINER_FIELDS [POD_FIELDS]]: each optional part is a list of fields, with a final comma.
_hinted_workload() {
    echo "---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: $1}, spec: {selector: {matchLabels: {app: $1}}, template: {
  metadata: {labels: {app: $1}}, spec: {${4:-} terminationGracePeriodSeconds: 0,
    containers: [{${3:-} name: main, image: 'shoal.example/${IMAGE:-busybox}:1', command: [sh, -c, '$2']}]}}}}"
}

_hinted_manifests() {
    echo '{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: x}}
---
{apiVersion: v1, kind: Service, metadata: {name: deaf}, spec: {selector: {app: deaf}, ports: [{port: 80}]}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: site}, spec: {rules: [{host: hints.example, http: {paths: [
  {path: /, pathType: Prefix, backend: {service: {name: deaf, port: {number: 80}}}},
  {path: /a, pathType: Prefix, backend: {service: {name: absent, port: {number: 80}}}}]}}]}}
---
{apiVersion: batch/v1, kind: Job, metadata: {name: report}, spec: {backoffLimit: 0, template: {spec: {restartPolicy: Never,
  containers: [{name: main, image: "shoal.example/busybox:1", command: [sh, -c, "echo no input; exit 1"]}]}}}}'
    _hinted_workload eater 'dd if=/dev/zero of=/dev/null bs=40M count=1 && sleep 1000' 'resources: {limits: {memory: 16Mi}},'
    _hinted_workload quitter 'echo first words; echo last words; exit 3'
    _hinted_workload deaf 'sleep 1000' 'readinessProbe: {periodSeconds: 1, timeoutSeconds: 10,
        exec: {command: [sh, -c, "echo Traceback; seq 1000; echo OSError: refused; exit 1"]}},'
    _hinted_workload huge 'sleep 1000' 'resources: {requests: {cpu: 900}},'
    _hinted_workload client 'sleep 1000' 'env: [{name: P, valueFrom: {secretKeyRef: {name: db, key: password}}}],'
    IMAGE=absent _hinted_workload typo 'sleep 1000' 'imagePullPolicy: Never,'
}

# _has_hint PROBLEM HINT: both are regular expressions.
_has_hint() { machine_exec m2 shoal status --problems | grep -A 1 -E -- "$1" | grep -E -- "^    Hint: .*$2"; }
_expect_hint() { await 30 _has_hint "$@" || fail "no hint /$2/ for /$1/ in: $(machine_exec m2 shoal status --problems)"; }

# _problems_match REGEX: sets `problems`.
_problems_match() {
    problems=$(machine_exec m2 shoal status --problems)
    [[ $problems =~ $1 ]]
}

# _run_hints [REGEX]: runs every command in the hints through a shell, those that remove something last. Prints their
# output. It waits for hints that match REGEX, because a container that keeps crashing has none while it runs.
_run_hints() {
    local problems commands command removes='^shoal (delete|node|access revoke) '
    expect_soon 30 "the hints" _problems_match "${1:-.}"
    commands=$(grep '^    Hint: ' <<<"$problems" | grep -oP '`\Kshoal [^`]*' | sort -u)
    while read -r command; do
        machine_exec m2 env EDITOR=true sh -c "$command" </dev/null || fail "this hint failed: $command"
    done < <(sed -E "/$removes/d" <<<"$commands"; sed -nE "/$removes/p" <<<"$commands" | sort -r)
}

case_hints_fit_their_causes_and_run_as_printed() {
    local output
    given_cluster
    machine_exec m2 shoal create namespace hinted
    _hinted_manifests | machine_exec m2 shoal apply -n hinted -f -
    machine_exec m2 shoal access create visitor --role view -n hinted --ttl 1h >/dev/null
    machine_exec m2 shoal rollout status deployment/client -n hinted
    machine_exec m2 shoal patch secret db -n hinted --type merge -p '{"data": {"password": null}}'
    _expect_hint 'pod/client-.* has no key "password"' '`shoal edit secret/db -n hinted`'
    _expect_hint 'pod/eater-' 'Raise the memory limit of container main with `shoal edit deployment/eater -n hinted`'
    _expect_hint 'pod/quitter-.*last words' '`shoal logs quitter-.* -n hinted'
    _expect_hint 'pod/deaf-.*code 1: OSError: refused$' 'readiness probe'
    _expect_hint 'huge replica 0' 'lower the pod.s resource requests'
    _expect_hint 'pod/typo-' 'correct the image name'
    _expect_hint 'the Job failed' '`shoal logs job/report -n hinted`'
    _expect_hint 'Service absent does not exist' 'correct the backend'
    _expect_hint 'credential visitor: expires' '`shoal kubeconfig --access visitor`'
    output=$(_run_hints 'logs quitter-')
    expect_match "the logs that the hints lead to" 'first words.*no input' "$output"

    machine_exec m2 env EDITOR='sed -i s/16Mi/128Mi/' shoal edit deployment/eater -n hinted
    expect_soon 30 "following the hint solves the problem" eval '! _has_hint eater .'
    machine_exec m2 shoal delete namespace hinted
    expect_soon 30 "the cluster is healthy" machine_exec m2 shoal status --check
    then_clean
}

case_hints_lead_out_of_a_node_failure() {
    local node
    given_disposable_cluster
    machine_exec m2 shoal cordon m2
    {
        echo '{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}'
        _hinted_workload db 'echo rows >>/data/table; sleep 1000' 'volumeMounts: [{name: data, mountPath: /data}],' \
            'volumes: [{name: data, persistentVolumeClaim: {claimName: data}}],'
    } | machine_exec m2 shoal apply -f -
    _expect_hint 'pvc/data in default: its data has no replica' 'shoal.dev/replicas=1'
    await_ready m2 1
    _run_hints
    expect_soon 90 "the volume has a replica" machine_exec m2 shoal status --check
    node=$(pods m2 '.items[0].spec.nodeName')
    machine_power_off "$node"
    _expect_hint "node $node: dead" "\`shoal node remove $node\`"
    expect_soon 90 "the hint for the volume" _has_hint "the data of claim.*shoal node remove $node" 'power it off and remove it'
    machine_exec m2 shoal node remove "$node" --node-is-off
    expect_soon 60 "the pod runs again" eval '[[ $(pods_ready m2 "$node") == 1 ]]'
    _run_hints
    await 60 machine_exec m2 shoal status --check || fail "$(machine_exec m2 shoal status)"
}
