# shellcheck shell=bash
# Runs Kubernetes clients against a cluster's agents (scripts/lib/cluster.sh) over TLS, with the output of `shoal
# kubeconfig`. The clients run on m6, which has no agent. Source it after machines.sh, cluster.sh and packages.sh.
#
# Call kubectl_start first. Then use `k MACHINE ARGUMENT...`, or `kubectl ARGUMENT...` to rotate through the agents.
# kubectl_matrix runs common operations on every supported kind, and sets $kubectl_passed and ${kubectl_failed[@]}.

kubectl_passed=0
kubectl_failed=()
_kubectl_turn=0
_kubectl_minor=0
_kubectl_kinds=$SHOAL_ROOT/tests/cluster/kinds

# kubectl_start [PROGRAM]: sets up PROGRAM or Debian's kubectl, with an administrator's kubeconfig from m1.
kubectl_start() {
    local program=${1:-$SHOAL_CACHE/kubernetes-client/usr/bin/kubectl}
    # Unpack the package instead of installing it, because other packages also provide kubectl.
    [[ -x $program ]] || packages_unpack "$SHOAL_CACHE/kubernetes-client" kubernetes-client
    cp -r -- "$_kubectl_kinds" "$MACHINES_DIR/shared/"
    kubectl_use "$program"
    kubeconfig_make admin
}
# kubectl_use PROGRAM: uses this kubectl binary from now on.
kubectl_use() {
    rm -f -- "$MACHINES_DIR/shared/kubectl"
    cp -- "$1" "$MACHINES_DIR/shared/kubectl"
    [[ $("$1" version --client 2>&1) =~ v1\.([0-9]+)\. ]]
    _kubectl_minor=${BASH_REMATCH[1]}
}

# kubeconfig_make NAME [FLAG...]: writes a kubeconfig for a credential with these flags, or by default for the
# administrator.
kubeconfig_make() {
    local name=$1
    local -a named=(--access "$name")
    shift
    if (($# > 0)); then
        machine_exec m1 shoal access create "$name" "$@" >/dev/null 2>&1
    else
        named=() # this credential is created automatically
    fi
    machine_exec m1 shoal kubeconfig "${named[@]}" >"$MACHINES_DIR/shared/$name.conf" 2>/dev/null
}

# k NAME ARGUMENT...: runs kubectl against that machine's agent as an administrator.
# k_as ACCESS NAME ARGUMENT...: does the same with another credential.
k() { k_as admin "$@"; }
k_as() {
    machine_exec m6 env KUBECONFIG="$MACHINES_DIR/shared/$1.conf" KUBE_EDITOR="${KUBE_EDITOR:-true}" \
        "$MACHINES_DIR/shared/kubectl" --context "$2" --cache-dir /tmp/kube "${@:3}" 2>&1
}

# kubectl ARGUMENT...: runs kubectl against the next agent, and merges stderr into stdout.
kubectl() {
    _kubectl_turn=$((_kubectl_turn % CLUSTER_SIZE + 1))
    k "m$_kubectl_turn" "$@"
}

# try WHAT REGEX ARGUMENT...: the call must succeed with matching output. With `refused`, it must fail with matching
# output. Both record a failure and continue.
try() { _try 0 "$@"; }
refused() { _try 1 "$@"; }
_try() {
    local wanted=$1 what=$2 regex=$3 said
    local -i status=0
    shift 3
    said=$(kubectl "$@") || status=$?
    said=${said#"Warning: v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice"} said=${said#$'\n'}
    if [[ $said =~ $regex ]] && ((status > 0 == wanted)); then
        kubectl_passed=$((kubectl_passed + 1))
    else
        kubectl_failed+=("$what")
        printf 'not ok: %s: kubectl %s\n  exits with %d, wants /%s/, says:\n%s\n' "$what" "$*" "$status" "$regex" "$said" | head -n 25
    fi
}

# _changed FILE SED: writes an edited copy of the manifest for kubectl.
_changed() {
    sed -E "$2" "$1" >"$MACHINES_DIR/shared/changed.yaml"
    printf '%s' "$MACHINES_DIR/shared/changed.yaml"
}

# kubectl_watch FILE ARGUMENT...: watches through m1 until `kubectl_unwatch FILE`. The output goes to FILE.said.
kubectl_watch() {
    local file=$1
    shift
    rm -f -- "$file" "$file.said"
    # shellcheck disable=SC2016
    machine_exec m6 env KUBECONFIG="$MACHINES_DIR/shared/admin.conf" sh -c 'echo $$ >"$0"; exec "$@"' "$file" \
        "$MACHINES_DIR/shared/kubectl" --context m1 --cache-dir /tmp/kube get "$@" >"$file.said" 2>&1 &
    await 20 test -s "$file"
}
kubectl_unwatch() { machine_exec m6 kill "$(cat "$1")"; }

# said WHAT REGEX FILE: waits until the output of the watch matches.
_has_said() { [[ $(tr '\n' ' ' <"$2") =~ $1 ]]; }
said() {
    if await 10 _has_said "$2" "$3.said"; then
        kubectl_passed=$((kubectl_passed + 1))
    else
        kubectl_failed+=("$1")
        printf 'not ok: %s: wants /%s/, says:\n%s\n' "$1" "$2" "$(tail -n 25 "$3.said")"
    fi
}

# Tests every form of deletion, and that watches report it.
_kubectl_endings() {
    local plural=$1 file=$2 one=$1/thing watch=$MACHINES_DIR/shared/watch
    try "$plural: create for a finalizer" "created" create -f "$file"
    kubectl_watch "$watch-1" "$plural" -l app=thing --watch --output-watch-events
    kubectl_watch "$watch-2" "$plural" --field-selector metadata.name=thing --watch-only -o name
    said "$plural: watch begins" "ADDED +.*thing" "$watch-1"
    try "$plural: a finalizer" "patched" patch "$one" --type merge -p '{"metadata":{"finalizers":["example.com/guard"]}}'
    try "$plural: delete what has one" "deleted" delete "$one" --wait=false
    try "$plural: it is marked" "^20" get "$one" -o 'jsonpath={.metadata.deletionTimestamp}'
    refused "$plural: no more finalizers" "is being deleted" patch "$one" --type merge \
        -p '{"metadata":{"finalizers":["example.com/guard","example.com/other"]}}'
    try "$plural: without it" "patched" patch "$one" --type json -p '[{"op":"remove","path":"/metadata/finalizers"}]'
    try "$plural: it goes" "^$" delete "$one" --ignore-not-found --timeout=60s
    said "$plural: watch" "ADDED +.*thing.*MODIFIED +.*thing.*DELETED +.*thing" "$watch-1"
    said "$plural: watch only" "/thing" "$watch-2" # this watch may start later than the other one
    kubectl_unwatch "$watch-1"
    kubectl_unwatch "$watch-2"
    try "$plural: create for the foreground" "created" create -f "$file"
    try "$plural: delete in the foreground" "deleted" delete "$one" --cascade=foreground --timeout=60s
    refused "$plural: gone with all" "NotFound" get "$one"
    try "$plural: create for force" "created" create -f "$file"
    try "$plural: delete by force" "deleted" delete -f "$file" --force --grace-period=0 --timeout=60s
}

# Tests the operations that are the same for all kinds.
_kubectl_kind() {
    local plural=$1 file=$MACHINES_DIR/shared/kinds/$1.yaml one=$1/thing changed known=yes
    changed=$(_changed "$file" '0,/app: thing/s//app: thing, tier: front/')
    try "$plural: create" "created" create -f "$file"
    refused "$plural: create again" "AlreadyExists.* \"thing\" already exists" create -f "$file"
    try "$plural: apply what is there" "configured" apply -f "$file"
    # kubectl 1.20 knows only v1beta1 CronJobs, so it cannot describe them or detect that they are unchanged.
    [[ $plural != cronjobs ]] || ((_kubectl_minor >= 21)) || known=no
    # For kinds that it does not know, kubectl replaces whole lists, which differ once the server has added defaults.
    # It does the same with atomic lists, so the manifests spell out the defaults in those.
    [[ $known == no || $plural == pipeline* ]] || try "$plural: apply again" "unchanged" apply -f "$file"
    refused "$plural: diff" "tier: front" diff -f "$changed"
    try "$plural: apply a change" "configured" apply -f "$changed"
    try "$plural: no diff" "^$" diff -f "$changed"
    try "$plural: server-side apply" "serverside-applied" apply --server-side --force-conflicts -f "$changed"
    try "$plural: dry run of the server" "\(server dry run\)" apply --dry-run=server -f "$changed"
    try "$plural: label" "labeled" label "$one" team=shop
    try "$plural: label is there" "team=shop" get "$one" --show-labels
    refused "$plural: label without --overwrite" "already has a value" label "$one" team=other
    try "$plural: annotate" "annotated?" annotate "$one" note=hello
    try "$plural: merge patch" "patched" patch "$one" --type merge -p '{"metadata":{"labels":{"a":"1"}}}'
    try "$plural: JSON patch" "patched" patch "$one" --type json -p '[{"op":"replace","path":"/metadata/labels/a","value":"2"}]'
    try "$plural: strategic patch" "patched" patch "$one" -p '{"metadata":{"labels":{"b":"3"}}}'
    # Every write renews a Lease (docs/reference/api-differences.md).
    [[ $plural == leases ]] || try "$plural: unchanged patch" "no change" patch "$one" -p '{"metadata":{"labels":{"b":"3"}}}'
    KUBE_EDITOR='sed -i s/hello/goodbye/' try "$plural: edit" "edited" edit "$one"
    try "$plural: edited" "goodbye" get "$one" -o 'jsonpath={.metadata.annotations.note}'
    try "$plural: replace" "replaced" replace -f "$file"
    try "$plural: replaced" "^thing:$" get "$one" -o 'jsonpath={.metadata.labels.app}:{.metadata.labels.team}'
    try "$plural: get" "(NAME|OBJECT).*thing" get "$plural"
    try "$plural: get by label" "^$plural?[^ ]*/thing$|/thing$" get "$plural" -l app=thing -o name
    try "$plural: get by another label" "No resources found" get "$plural" -l app=none
    try "$plural: get wide" "thing" get "$one" -o wide
    try "$plural: get as YAML" "name: thing" get "$one" -o yaml
    try "$plural: get as JSON" '"name": "thing"' get "$plural" -o json
    try "$plural: get custom columns" "thing" get "$plural" -o custom-columns=N:.metadata.name
    try "$plural: get sorted" "thing" get "$plural" --sort-by .metadata.name
    try "$plural: get everywhere" "thing" get "$plural" -A
    try "$plural: get by file" "thing" get -f "$file"
    # Old versions of kubectl request API versions of these kinds that Kubernetes has removed.
    [[ $known == no || ($_kubectl_minor -lt 21 && $plural =~ ^(endpointslices|poddisruptionbudgets)$) ]] ||
        try "$plural: describe" "Name: +thing" describe "$one"
    ((_kubectl_minor < 23)) || try "$plural: wait" "condition met" wait "$one" '--for=jsonpath={.metadata.name}=thing' --timeout=10s
    try "$plural: explain" "KIND:" explain "$plural"
    try "$plural: explain a field" "annotations" explain "$plural.metadata"
    refused "$plural: an unknown field" "unknown field|ValidationError" apply -f "$(_changed "$file" 's/^metadata:/metadatum: {}\nmetadata:/')"
    try "$plural: delete by file" "deleted" delete -f "$file" --timeout=60s
    refused "$plural: gone" "NotFound.* \"thing\" not found" get "$one"
    try "$plural: create by apply" "created" apply -f "$file"
    try "$plural: delete by name" "deleted" delete "$plural" thing --wait=false
    if ((_kubectl_minor < 23)); then # `wait` fails when it is gone already
        try "$plural: wait for the deletion" "" delete "$one" --ignore-not-found --timeout=60s
    else
        try "$plural: wait for the deletion" "condition met|^$" wait "$one" --for=delete --timeout=60s
    fi
    refused "$plural: delete again" "NotFound" delete "$one"
    try "$plural: delete again, if there" "^$" delete "$one" --ignore-not-found
    try "$plural: server-side create" "serverside-applied" apply --server-side -f "$file"
    try "$plural: delete by label" "deleted" delete "$plural" -l app=thing --now --timeout=60s
    _kubectl_endings "$plural" "$file"
}

_kubectl_workloads() {
    local file=$MACHINES_DIR/shared/kinds/deployments.yaml pod
    try "workload: apply" "created" apply -f "$file"
    try "workload: rollout status" "successfully rolled out" rollout status deployment/thing --timeout=60s
    try "workload: wait" "condition met" wait deployment/thing --for=condition=Available --timeout=60s
    try "workload: columns" "thing +1/1 +1 +1" get deployments
    try "workload: wide columns" "shoal.example/web:1 +app=thing" get deployments -o wide
    try "workload: get all" "pod/thing-.*deployment.apps/thing" get all
    try "workload: set image" "image updated" set image deployment/thing main=shoal.example/web:2
    try "workload: second version" "successfully rolled out" rollout status deployment/thing --timeout=60s
    try "workload: set env" "env updated" set env deployment/thing COLOR=blue
    try "workload: set resources" "resource requirements updated" set resources deployment/thing --requests=cpu=6m
    try "workload: third version" "successfully rolled out" rollout status deployment/thing --timeout=60s
    try "workload: scale" "scaled" scale deployment thing --replicas=2
    refused "workload: scale with a condition" "Expected replicas" scale deployment thing --replicas=3 --current-replicas=9
    try "workload: both are there" "successfully rolled out" rollout status deployment/thing --timeout=60s
    try "workload: restart" "restarted" rollout restart deployment/thing
    try "workload: restarted" "successfully rolled out" rollout status deployment/thing --timeout=60s
    try "workload: pause" "paused" rollout pause deployment/thing
    try "workload: resume" "resumed" rollout resume deployment/thing
    try "workload: history" "REVISION" rollout history deployment/thing
    try "workload: undo" "rolled back" rollout undo deployment/thing
    try "workload: undone" "successfully rolled out" rollout status deployment/thing --timeout=60s
    try "workload: pods by label and phase" "Running" get pods -l app=thing --field-selector status.phase=Running
    pod=$(kubectl get pods -l app=thing -o 'jsonpath={.items[0].metadata.name}')
    try "workload: describe a pod" "Node: +m[0-9].*Containers:.*Events:" describe pod "$pod"
    try "workload: describe" "Replicas: +2 desired.*Events:" describe deployment thing
    try "workload: logs" "" logs "$pod"
    try "workload: logs of all" "" logs -l app=thing --tail=1 --prefix
    try "workload: logs of the deployment" "" logs deployment/thing
    try "workload: events" "(Started|Created|Pulled|Scheduled|ScalingReplicaSet)" get events
    try "workload: events of it" "(Started|Created|Pulled|Scheduled)" get events --field-selector "involvedObject.name=$pod"
    try "workload: expose nothing twice" "deleted" delete pod "$pod" --timeout=60s
    try "workload: a new pod" "successfully rolled out" rollout status deployment/thing --timeout=60s
    try "workload: delete" "deleted" delete deployment thing --timeout=60s
    ((_kubectl_minor < 23)) || try "workload: its pods go" "condition met|no matching|^$" wait pod -l app=thing --for=delete --timeout=60s
}

_kubectl_rest() {
    try "api-resources" "deployments" api-resources
    try "api-versions" "apps/v1" api-versions
    try "version" "Server Version" version
    try "cluster-info" "running at" cluster-info
    try "nodes" "m1 +Ready" get nodes
    try "describe a node" "Capacity:.*Allocated resources" describe node m1
    try "cordon" "cordoned" cordon m1
    try "uncordon" "uncordoned" uncordon m1
    try "label a node" "labeled" label node m2 disk=ssd
    try "select nodes" "node/m2" get nodes -l disk=ssd -o name
    try "taint a node" "tainted" taint node m2 only=gpu:NoSchedule
    try "untaint a node" "untainted" taint node m2 only=gpu:NoSchedule-
    refused "a wrong label" "must be" patch node m2 -p '{"metadata":{"labels":{"disk":"a b"}}}'
    try "drain" "node.m3 (drained|evicted)" drain m3 --ignore-daemonsets --force --timeout=60s
    try "it is cordoned" "m3 +Ready,SchedulingDisabled" get nodes
    try "end of the drain" "uncordoned" uncordon m3
    try "run" "created" run one --image=shoal.example/web:1
    try "delete it now" "deleted" delete pod one --now
    try "create deployment" "created" create deployment typed --image=shoal.example/web:1 --replicas=1
    try "create configmap" "created" create configmap typed --from-literal=a=b
    try "create namespace" "created" create namespace typed
    try "a label of each" "labeled" label deployment/typed configmap/typed typed=yes
    try "delete several" "deleted" delete deployment/typed configmap/typed
    try "delete a namespace" "deleted" delete namespace typed --timeout=60s
    refused "an unknown kind" "doesn't have a resource type" get unicorns
}

# Tests authorization. Debian's kubectl predates `create token` and `auth whoami`.
_kubectl_access() {
    local account=system:serviceaccount:default:typed
    try "can-i" "^yes" auth can-i create pods
    try "can-i of everything" "pods +\\[\\] +\\[\\] +\\[get list watch create" auth can-i --list
    try "create serviceaccount" "created" create serviceaccount typed
    refused "an account without a role" "^no" auth can-i list pods --as "$account"
    refused "as another one" "cannot list resource \"pods\"" get pods --as "$account"
    try "create role" "created" create role typed --verb=get,list --resource=pods
    try "create rolebinding" "created" create rolebinding typed --role=typed --serviceaccount=default:typed
    try "its role" "Role/typed" get rolebinding typed -o wide
    try "describe a role" "pods +\\[\\] +\\[\\] +\\[get list\\]" describe role typed
    try "now it may" "^yes" auth can-i list pods --as "$account"
    try "and does" "No resources|NAME" get pods --as "$account"
    refused "not more" "^no" auth can-i delete pods --as "$account"
    # The account's permission outside its namespace makes that namespace trusted, whichever kinds were tested before.
    try "create clusterrolebinding" "created" create clusterrolebinding typed --clusterrole=view --user=jane \
        --serviceaccount=default:default
    try "everywhere" "^yes" auth can-i list pods --as jane -n kube-system
    refused "view reads no Secrets" "^no" auth can-i get secrets --as jane
    try "built-in roles" "cluster-admin.*view" get clusterroles
    refused "a built-in role" "cannot be changed" delete clusterrole view
    if [[ $(kubectl create token --help) == *"Request a service account token"* ]]; then
        try "create token" "^Warning: the namespace is trusted.*list.[[:space:]][A-Za-z0-9_-]+\\.[A-Za-z0-9_-]+\\.[A-Za-z0-9_-]+$" \
            create token typed --duration=20m
        try "whoami" "Username +admin" auth whoami
    fi
    try "delete roles" "deleted" delete serviceaccount/typed role/typed rolebinding/typed clusterrolebinding/typed
}

# kubectl_matrix: runs all of these tests. Set KINDS to test only some kinds.
kubectl_matrix() {
    local plural
    kubectl_passed=0 kubectl_failed=()
    for plural in ${KINDS:-$(kubectl api-resources --verbs=create,delete,patch -o name --no-headers | cut -d. -f1 | awk '!seen[$0]++')}; do
        if [[ $plural =~ ^(apiservices|customresourcedefinitions)$ ]]; then
            continue # Their names follow from their specs, and have their own cases in tests/cluster.
        elif [[ -e $_kubectl_kinds/$plural.yaml ]]; then
            _kubectl_kind "$plural"
        else
            kubectl_failed+=("$plural: no manifest in tests/cluster/kinds")
        fi
    done
    _kubectl_workloads
    _kubectl_rest
    _kubectl_access
}

# python_matrix: runs the same operations with the Kubernetes Python client.
python_matrix() {
    cp -- "$SHOAL_ROOT/tests/lib/python_matrix.py" "$MACHINES_DIR/shared/"
    machine_exec m6 env KUBECONFIG="$MACHINES_DIR/shared/admin.conf" python3 "$MACHINES_DIR/shared/python_matrix.py" \
        "$MACHINES_DIR/shared/kinds"
}
