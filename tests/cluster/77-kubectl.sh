# shellcheck shell=bash
# Runs the official Kubernetes clients against any agent over TLS, with the output of `shoal kubeconfig`. The clients
# run on m6, which has no agent.
# shellcheck source=tests/lib/kubectl.sh
source "$SHOAL_ROOT/tests/lib/kubectl.sh"

case_kubectl_works_at_any_agent() {
    given_cluster
    kubectl_start
    cp -- "$SHOAL_ROOT/examples/web.yaml" "$MACHINES_DIR/shared/web.yaml"
    expect_match "apply" "deployment.apps/web created" "$(k m1 apply -f "$MACHINES_DIR/shared/web.yaml")"
    expect_match "status" "successfully rolled out" "$(k m2 rollout status deployment/web --timeout=60s)"
    await_replication
    expect_match "columns" "web +10/10 +10 +10" "$(k m3 get deployments)"
    expect_match "set image" "image updated" "$(k m4 set image deployment/web web=shoal.example/web:2)"
    expect_match "scale" "scaled" "$(k m5 scale deployment web --replicas=3)"
    k m1 rollout status deployment/web --timeout=60s
    expect_match "wide" "shoal.example/web:2" "$(k m2 get deployment web -o wide)"
    expect_soon_match 20 "top pods" "web-[a-z0-9-]+ +[0-9]+m +[0-9]+Mi" k m3 top pods
    expect_soon_match 20 "top nodes" "m5 +[0-9]+m +[0-9]+% +[0-9]+Mi" k m4 top nodes
    expect_match "autoscale" "autoscaled" "$(k m5 autoscale deployment web --min=3 --max=4 --cpu-percent=70)"
    await_replication
    expect_match "its target" "Deployment/web .*/70% +3 +4" "$(k m1 get hpa)"
    expect_match "no more" "deleted" "$(k m2 delete hpa web)"
    expect_soon_match 20 "shoal top" "web-[a-z0-9-]+ +[0-9]+m +[0-9]+m +[0-9]+Mi" machine_exec m2 shoal top pods
    expect_soon 20 "its last hour is remembered" eval \
        'machine_exec m2 shoal top node m5 --since 1h 2>&1 | grep -E "memory +[0-9]+[KM]i +[0-9]+[KM]i +[0-9]+[KM]i +[^ ]"'
    expect_match "patch" "patched" "$(k m3 patch deployment web --type json -p '[{"op":"replace","path":"/spec/replicas","value":2}]')"
    expect_match "label" "labeled" "$(k m4 label deployment web team=shop)"
    expect_match "diff" $'\n\+  replicas: 10\n' "$(k m5 diff -f "$MACHINES_DIR/shared/web.yaml" || true)"
    expect_match "explain" "replicas <integer>" "$(k m1 explain deployment.spec.replicas)"
    expect_match "a mistake" 'unknown field "replicass"' "$(sed 's/replicas:/replicass:/' "$MACHINES_DIR/shared/web.yaml" | k m2 apply -f - || true)"
    expect_match "delete" 'deployment.apps "web" deleted' "$(k m3 delete deployment web --timeout=60s)"
    then_clean
}

_has_ended() { ! machine_spawned "$1" "$2"; }
_is_refused() { [[ $(k_as "$1" "$2" get pods) == *"must be logged in"* ]]; }
_is_not_listed() { [[ $(machine_exec m1 shoal access list) != *"$1"* ]]; }

case_access_has_roles_and_can_be_revoked() {
    local name
    given_cluster
    kubectl_start
    kubeconfig_make viewer --role view
    kubeconfig_make shop --role edit --namespace shop --ttl 1h
    expect_match "made" "namespace/shop created" "$(k m2 create namespace shop)"
    await_replication
    for name in m1 m3 m5; do
        expect_match "view lists" "m1 +Ready" "$(k_as viewer "$name" get nodes --no-headers)"
        expect_match "view writes not" 'User "viewer" cannot create' "$(k_as viewer "$name" create configmap x || true)"
        expect_match "another namespace" 'cannot list resource "pods".* in the namespace "default"' "$(k_as shop "$name" -n default get pods || true)"
    done
    expect_match "its own" "configmap/x created" "$(k_as shop m4 create configmap x)"
    expect_match "yes" "^yes" "$(k_as shop m4 auth can-i create pods)"
    expect_match "no" "^no" "$(k_as viewer m4 auth can-i create pods || true)"
    machine_spawn m6 watch env KUBECONFIG="$MACHINES_DIR/shared/viewer.conf" "$MACHINES_DIR/shared/kubectl" --context m5 --cache-dir /tmp/kube get nodes -w
    expect_soon 10 "a watch of its own has begun" grep -q Ready "$(machine_log m6 watch)"
    expect_match "nobody" "401" "$(machine_exec m6 curl -sk "https://$(machine_address m2):6443/api" -w '%{http_code}')"
    machine_exec m1 shoal access revoke viewer
    for name in $(cluster_names); do expect_soon 20 "$name refuses it" _is_refused viewer "$name"; done
    expect_soon 20 "the watch has ended" _has_ended m6 watch
    k m1 delete namespace shop
    for name in $(cluster_names); do expect_soon 10 "$name refuses the namespace's user" _is_refused shop "$name"; done
    expect_soon 10 "its credential is gone" _is_not_listed shop
    then_clean
}

# Tests kubectl's commands that create ConfigMaps and Secrets, and how it displays the results.
case_kubectl_makes_secrets_and_configs() {
    local files=$MACHINES_DIR/shared/files
    given_cluster
    kubectl_start "${KUBECTL:-}"
    mkdir -p "$files"
    printf 'level = debug\n' >"$files/app.conf"
    printf '\0\1\377' >"$files/binary"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=web -keyout "$files/key.pem" -out "$files/cert.pem" 2>/dev/null
    expect_match "files" "configmap/conf created" "$(k m1 create configmap conf --from-file="$files/app.conf" --from-file=b="$files/binary" --from-literal=a=1)"
    expect_equal "text" "level = debug" "$(k m2 get configmap conf -o 'jsonpath={.data.app\.conf}')"
    expect_equal "binary" "AAH/" "$(k m3 get configmap conf -o 'jsonpath={.binaryData.b}')"
    expect_match "generic" "secret/db created" "$(k m2 create secret generic db --from-literal=password=open-sesame --from-file="$files/binary")"
    expect_match "describe" "password: +11 bytes" "$(k m3 describe secret db)"
    expect_equal "value" "open-sesame" "$(k m4 get secret db -o 'jsonpath={.data.password}' | base64 -d)"
    expect_match "tls" "secret/web created" "$(k m3 create secret tls web --cert="$files/cert.pem" --key="$files/key.pem")"
    expect_match "login" "secret/login created" "$(k m4 create secret docker-registry login --docker-server=registry.lan --docker-username=me --docker-password=x)"
    await_replication
    expect_match "types" 'db +Opaque +2 .*login +kubernetes.io/dockerconfigjson +1 .*web +kubernetes.io/tls +2 ' "$(k m5 get secrets | tr '\n' ' ')"
    k m1 create secret generic db --from-literal=password=changed --dry-run=client -o yaml | grep -v creationTimestamp >"$files/db.yaml"
    expect_match "apply" "secret/db configured" "$(k m1 apply -f "$files/db.yaml")"
    await_replication
    expect_match "apply again" "secret/db unchanged" "$(k m2 apply -f "$files/db.yaml")"
    k m3 delete configmap/conf secret/db secret/web secret/login
    then_clean
}

case_the_python_client_deploys_on_three_machines() {
    given_cluster
    kubectl_start
    cp -- "$SHOAL_ROOT/tests/cluster/deploy.py" "$MACHINES_DIR/shared/deploy.py"
    expect_match "python" "created tutorial with 3 replicas" \
        "$(machine_exec m6 env KUBECONFIG="$MACHINES_DIR/shared/admin.conf" python3 "$MACHINES_DIR/shared/deploy.py" 2>&1)"
    await_spread m3 3
    expect_equal "machines" 3 "$(pods m3 '[.items[].spec.nodeName] | unique | length')"
    k m4 delete deployment tutorial
    then_clean
}

case_a_machine_is_drained_and_keeps_its_marks() {
    given_cluster
    kubectl_start
    k m1 apply -f "$MACHINES_DIR/shared/kinds/deployments.yaml"
    await_ready m1 1
    k m2 scale deployment thing --replicas=5
    await_ready m1 5
    expect_match "label" "labeled" "$(k m3 label node m4 disk=ssd)"
    await_replication
    expect_match "drain" "node/m4 (drained|evicted)" "$(k m5 drain m4 --ignore-daemonsets --timeout=60s)"
    await_ready m2 5 m4
    expect_soon_match 20 "events" "Killing .*Stopping the pod" k m3 get events
    expect_soon_match 20 "describe" "Scaled up from 1 to 5 replicas" k m1 describe deployment thing
    machine_signal m4 agent TERM
    expect_soon 10 "the agent has ended" _has_ended m4 agent
    cluster_agent_start m4
    expect_soon 10 "it is still cordoned" _is_cordoned m4
    expect_match "labels" "m4" "$(k m2 get nodes -l disk=ssd -o name)"
    k m1 uncordon m4
    k m1 label node m4 disk-
    k m1 delete deployment thing
    then_clean
}
_is_cordoned() { [[ $(k m1 get node "$1") == *Ready,SchedulingDisabled* ]]; }
