# shellcheck shell=bash
# Runs `shoal` as an unprivileged user on m6, which has no agent, with a kubeconfig.
# shellcheck source=tests/lib/kubectl.sh
source "$SHOAL_ROOT/tests/lib/kubectl.sh"

_as_user=(setpriv --reuid=65534 --regid=65534 --clear-groups env HOME=/tmp/user)
_user() { machine_exec m6 "${_as_user[@]}" "$@"; }

case_a_workstation_works_through_a_kubeconfig_and_fails_over() {
    local bytes=$MACHINES_DIR/shared/bytes
    given_cluster
    kubectl_start ""
    machine_exec m1 shoal create namespace desk
    machine_exec m6 install -d -o 65534 /tmp/user
    kubeconfig_make desk --role edit --namespace desk
    _user shoal kubeconfig merge - <"$MACHINES_DIR/shared/desk.conf"
    machine_exec m6 cp "$MACHINES_DIR/shared/kubectl" /tmp/user/
    _user shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: box, labels: {app: box}}
spec:
  nodeName: m3
  terminationGracePeriodSeconds: 0
  containers:
  - {name: main, image: shoal.example/busybox:1, command: [/bin/sh, -c, 'echo hello; mkdir -p /tmp; exec httpd -f -h /tmp']}
YAML
    _user shoal wait pod/box --for=condition=Ready --timeout=60s
    await_replication
    expect_equal "kubectl reads the merged file" pod/box "$(_user /tmp/user/kubectl --context shoal/m2 get pods -o name)"
    expect_soon 20 "logs of several pods" eval '_user shoal logs -l app=box | grep hello'
    expect_soon 20 "its server listens" _user shoal exec box -- nc 127.0.0.1 80 -e true </dev/null
    head -c 10000000 /dev/urandom >"$bytes"
    expect_equal "exec" "$(sha256sum <"$bytes")" "$(_user shoal exec -i box tee /tmp/bytes <"$bytes" | sha256sum)"
    machine_spawn m6 forward "${_as_user[@]}" shoal port-forward box 8080:80
    expect_soon 20 "port-forward listens" grep -q "127.0.0.1:8080" "$(machine_log m6 forward)"
    expect_equal "port-forward" "$(sha256sum <"$bytes")" "$(machine_exec m6 curl -s http://127.0.0.1:8080/bytes | sha256sum)"
    machine_signal m6 forward TERM
    expect_fail 1 _user shoal get pods -n default
    expect_match "another namespace" 'User "desk" cannot list' "$output"

    # The context's own node stops responding, without refusing the connection.
    machine_exec m6 nft -f - <<<"table ip desk { chain out { type filter hook output priority 0; ip daddr $(machine_address m1) drop; }; }"
    expect_match "failover" "box.* deleted" "$(_user shoal delete pod box)"
    machine_exec m6 nft delete table ip desk

    machine_exec m1 shoal access revoke desk
    expect_soon 20 "a revoked token is explained" eval '{ _user shoal get pods 2>&1 || true; } | grep "was revoked"'
    machine_exec m1 shoal delete namespace desk
    machine_exec m6 rm -r /tmp/user
}

_desk_manifests() {
    cat <<'YAML'
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: lock}, spec: {holderIdentity: me, leaseDurationSeconds: 600}}
---
apiVersion: v1
kind: Pod
metadata: {name: box}
spec:
  nodeSelector: {kubernetes.io/hostname: m3}
  terminationGracePeriodSeconds: 0
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [sleep, '1000'], volumeMounts: [{name: data, mountPath: /data}]}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 0
      containers: [{name: main, image: 'shoal.example/web:1', resources: {requests: {cpu: 10m}}}]
---
apiVersion: shoal.dev/v1
kind: Pipeline
metadata: {name: steps}
spec:
  steps: [{name: only, template: {spec: {containers: [{name: main, image: 'shoal.example/busybox:1', command: [echo, done]}]}}}]
YAML
}

# Prints the commands that accept --kubeconfig, and that the table lacks.
_commands_without_a_row() {
    local command
    { "$SHOAL_BIN" help all && "$SHOAL_BIN" help compat; } | sed -n 's/^  \([a-z -]*[a-z]\)   *[A-Z].*/\1/p' | while read -r command; do
        # shellcheck disable=SC2086 # A command may have several words.
        [[ $("$SHOAL_BIN" help $command) != *--kubeconfig* ]] || grep -Eq "^[a-z-]+ +$command( |$)" "$1" || echo "$command"
    done
}

case_every_command_works_from_a_workstation_with_the_least_role() {
    local table=$SHOAL_ROOT/tests/cluster/workstation-commands desk=$MACHINES_DIR/shared/desk role row failures=''
    expect_equal "commands without a row" "" "$(_commands_without_a_row "$table" | xargs)"
    given_disposable_cluster
    machine_exec m1 shoal create namespace desk
    kubeconfig_make admin
    kubeconfig_make reader --role view
    kubeconfig_make view --role view --namespace desk
    kubeconfig_make edit --role edit --namespace desk
    mkdir -p "$desk/context"
    _desk_manifests >"$desk/desk.yaml"
    printf 'FROM shoal.example/busybox:1\nRUN touch /built\n' >"$desk/context/Dockerfile"
    echo 'services: {app: {build: context, command: sleep 1000, stop_grace_period: 0s}}' >"$desk/compose.yaml"
    cp -- "$MACHINES_DIR"/shared/{admin,reader,view,edit}.conf "$desk/"
    machine_exec m6 sh -c "cp -r '$desk' /tmp/user && chown -R 65534 /tmp/user"
    while read -r role row; do
        if output=$(_user env EDITOR=true TMPDIR=/tmp KUBECONFIG="$role.conf" timeout 120 bash -c "cd && exec shoal $row" 2>&1 </dev/null); then
            [[ $row != *'# fails: '* && $output != *forbidden* ]]
        else
            [[ $row == *'# fails: '* && $output == *"${row##*# fails: }"* && $output != *forbidden* ]]
        fi || failures+="$role: $row: ${output:0:400}"$'\n'
    done < <(grep '^[a-z]' "$table")
    expect_equal "failed rows" "" "$failures"
}
