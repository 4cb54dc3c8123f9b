# shellcheck shell=bash
# One command installs Shoal as a service on a bare machine and joins it to the cluster.
source "$SHOAL_ROOT/tests/lib/systemd.sh"
source "$SHOAL_ROOT/tests/lib/traces.sh"

installs() { machine_exec m6 env PATH="$SYSTEMD_PATH" /opt/shoal/bin/shoal install "$@"; }

case_one_command_makes_a_machine_a_member() {
    given_disposable_cluster
    expect_match "doctor" 'ok +network +pod networking is supported' "$(machine_exec m6 shoal doctor)"
    systemd_make m6
    machine_exec m1 shoal token --ttl 1s | machine_exec m6 bash -c 'cat >/run/token && sleep 1.1'
    expect_fail 1 installs --join m1 --token-file /run/token
    expect_match "what its agent said" 'has expired .*run .shoal token. on a cluster node' "$output"
    machine_exec m1 shoal token | machine_exec m6 bash -c 'cat >/run/token'
    expect_match "install" "This node is in the cluster" "$(installs --join m1 --token-file /run/token --label disk=ssd)"
    cluster_await_members m1 6
    expect_equal "the agent's options" 'SHOAL_AGENT="--join m1 --token-file /etc/shoal/token --label disk=ssd"' \
        "$(machine_exec m6 grep '^SHOAL' /etc/shoal/agent.conf)"
    expect_equal "the token is for root alone" 600 "$(machine_exec m6 stat -c %a /etc/shoal/token)"
    # Serve a page on every machine, using a local image.
    machine_exec m6 env PATH="$SYSTEMD_PATH" bash -euc 'shoal create deployment web --image shoal.example/web:1 --replicas 3
        shoal expose deployment/web --port 80 --target-port 8080 --type LoadBalancer'
    expect_soon 20 "the page at a machine" machine_exec m2 curl -sSf http://m6/
    # An upgrade needs none of the original options and stops no pods.
    expect_match "again" "This node is in the cluster" "$(installs)"
    expect_equal "its label is still there" ssd "$(machine_exec m2 shoal get node m6 -o 'jsonpath={.metadata.labels.disk}')"
    expect_match "what systemd was told" $'daemon-reload\nenable shoal\nrestart shoal' "$(machine_exec m6 cat /run/systemd/calls)"
}

case_the_second_node_states_its_limits_and_starts_with_a_removed_option() {
    discard_cluster
    machines_make 6
    cluster_start 1
    systemd_make m6
    expect_match "install" "m1 is the only voter" "$(installs --join m1 --token-file /etc/shoal/token)"
    expect_soon 10 "the log" grep -q "m1 is the only voter" "$(machine_log m1)"
    machine_exec m6 sed -i 's/--join/--accept-minority-writes &/' /etc/shoal/agent.conf
    installs
    machine_exec m6 grep -q "was removed and has no effect" /run/systemd/log
    expect_fail 2 machine_exec m1 shoal agent --accept-minority-writes
    discard_cluster
}

# Prints everything on m6 that an installation changes, except the data directory.
_installation_traces() {
    traces_of_pods m6 | grep -v '^/var/lib/shoal/\|^/run/systemd/'
    machine_exec m6 find /etc/shoal /etc/systemd /usr/local/bin | sort
}
# The kernel deletes the interfaces of a pod some time after its last process has exited.
_expect_uninstalled() {
    # shellcheck disable=SC2016 # The condition is evaluated on each attempt.
    await 5 eval '[[ $(_installation_traces) == "$before" ]]' || diff <(echo "$before") <(_installation_traces)
}
_uninstalls() { machine_exec m6 env PATH="$SYSTEMD_PATH" shoal uninstall "$@"; }
_diary_is() { [[ $(machine_exec m6 find /var/lib/shoal/data/volumes -name diary -exec cat {} + | xargs) == "$1" ]]; }

_apply_pod_that_uses_the_host() {
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: diary}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: v1
kind: Secret
metadata: {name: diary}
stringData: {password: secret}
---
apiVersion: v1
kind: Service
metadata: {name: diary}
spec: {type: NodePort, selector: {app: diary}, ports: [{port: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: diary}
spec: {podSelector: {matchLabels: {app: diary}}}
---
apiVersion: v1
kind: Pod
metadata: {name: diary, labels: {app: diary}}
spec:
  nodeName: m6
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [sh, -c, 'trap "sleep 0.5; echo stop >>/data/diary; exit" TERM; echo start >>/data/diary; while :; do sleep 1; done']
      ports: [{containerPort: 8080, hostPort: 8088}]
      volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /secret}]
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: diary}}
    - {name: secret, secret: {secretName: diary}}
YAML
}

case_uninstall_restores_the_host_and_keeps_its_volumes() {
    local before
    local -a options=(--join m1 --token-file /run/token --data-dir /var/lib/shoal/data)
    given_disposable_cluster
    machine_exec m6 rm -rf /run/shoal # The agent of an earlier case may have left it, and uninstalling removes it.
    systemd_make m6
    machine_exec m1 shoal token | machine_exec m6 bash -c 'umask 077; cat >/run/token; echo 0 >/proc/sys/net/ipv4/ip_forward
        rm /etc/shoal/token; echo "{}" >/etc/shoal/registries.yaml'
    expect_soon 10 "its IPv6 address is settled" network_is_settled m6
    before=$(_installation_traces)
    expect_fail 1 machine_exec m6 shoal uninstall
    expect_match "without an installation" "not installed" "$output"

    installs "${options[@]}"
    _apply_pod_that_uses_the_host
    expect_match "the unit" $'\nRequiresMountsFor=/var/lib/shoal/data$' "$(machine_exec m6 cat /etc/systemd/system/shoal.service)"
    expect_soon 30 "the pod writes to its volume" _diary_is start
    expect_soon 5 "the node records its peers" machine_exec m6 grep -q : /var/lib/shoal/data/peers
    expect_fail 1 _uninstalls
    expect_match "on a member" 'still a member.*shoal node leave' "$output"
    machine_exec m6 shoal status >/dev/null
    expect_match "with --force" "still in /var/lib/shoal/data" "$(_uninstalls --force)"
    _expect_uninstalled
    expect_soon 1 "the pod stopped gracefully" _diary_is "start stop"

    installs "${options[@]}"
    expect_soon 30 "the pod has its volume again" _diary_is "start stop start"
    machine_exec m6 shoal leave --keep-volumes --timeout 1s
    _uninstalls
    _expect_uninstalled
    expect_soon 1 "the volume is still there" _diary_is "start stop start stop"
}
