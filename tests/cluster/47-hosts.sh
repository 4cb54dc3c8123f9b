# shellcheck shell=bash
# shellcheck disable=SC2016 # The commands run on the machines.
# A node does not depend on its host's name and settings (docs/adr/0270, 0271).

case_a_node_does_not_depend_on_the_settings_of_its_host() {
    local name
    given_disposable_cluster
    apply_namespace m1 stored --ack all # Member records are on disk with it.
    machine_power_off m2
    machine_power_on m2
    machine_spawn m2 agent bash -c 'echo renamed >/proc/sys/kernel/hostname; umask 077; ulimit -S -t 9999; trap "" CHLD; exec shoal agent'
    machine_exec m1 shoal apply -f - <<'END'
{apiVersion: v1, kind: ConfigMap, metadata: {name: page}, data: {index.html: hello}}
---
{apiVersion: v1, kind: Service, metadata: {name: page}, spec: {type: NodePort, selector: {app: page}, ports: [{port: 80, nodePort: 32000}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: page, labels: {app: page}}, spec: {nodeName: m2, securityContext: {runAsUser: 1000},
  volumes: [{name: page, configMap: {name: page}}], containers: [{name: c, image: "shoal.example/busybox:1",
  command: [busybox, httpd, -f, -h, /page], volumeMounts: [{name: page, mountPath: /page}]}]}}
END
    for name in m2 m1; do
        expect_soon_match 30 "the node port on $name" hello machine_exec "$name" curl -sm 2 http://127.0.0.1:32000/
    done
    expect_equal "the pod's CPU time" unlimited "$(machine_exec m2 shoal exec page -- sh -c 'ulimit -t')"
    expect_equal "listeners on port 53" "" "$(machine_exec m2 ss -Hlntu sport = 53)"
    expect_equal "liberal tracking" 1 "$(machine_exec m2 cat /proc/sys/net/netfilter/nf_conntrack_tcp_be_liberal)"

    machine_exec m1 shoal patch namespace default -p '{"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "baseline"}}}'
    machine_exec m1 shoal patch service page --type merge -p '{"spec": {"ports": [{"port": 80, "nodePort": 32001}]}}'
    expect_soon_match 30 "the new node port" hello machine_exec m1 curl -sm 2 "http://$(machine_address m1):32001/"
    expect_fail 7 machine_exec m1 curl -sm 2 http://127.0.0.1:32001/
}

_restart_as() { # MACHINE NAME
    machine_signal "$1" agent TERM
    await 10 _machine_has_no_agent "$1"
    machine_spawn "$1" agent shoal agent --name "$2"
    cluster_await_agent "$1"
}

_first_name_is_only_on() { [[ $(machine_exec m3 shoal get nodes -l "shoal.dev/first-name=$1" -o name) == "node/$2" ]]; }

case_a_compose_service_stays_with_its_directory_when_names_change() {
    local file=$MACHINES_DIR/shared/renamed.yaml
    given_disposable_cluster
    echo '{name: shop, services: {files: {image: "shoal.example/busybox:1", command: [sleep, "9999"],
        stop_grace_period: 0s, volumes: ["/var/log/files:/data"]}}}' >"$file"
    machine_exec m2 sh -c 'mkdir /var/log/files; echo original >/var/log/files/mark'
    machine_exec m2 shoal up -f "$file"
    _restart_as m1 m2
    _restart_as m2 m1
    expect_soon 20 "the names are swapped" _first_name_is_only_on m2 m1
    machine_exec m3 shoal delete pod --all
    expect_soon_match 30 "the next pod's files" original machine_exec m3 shoal exec deployment/files -- cat /data/mark
    expect_match "another deployment" "service files unchanged" "$(machine_exec m3 shoal up -f "$file")"

    _restart_as m1 other
    machine_spawn m6 agent shoal agent --name m2 --join "$(machine_address m3)" --token-file /etc/shoal/token
    expect_soon_match 30 "a new node with the free name" '^[0-9a-f]{16}$' \
        machine_exec m3 shoal get node m2 -o 'jsonpath={.metadata.labels.shoal\.dev/first-name}'
}

# _local_volume NAME: prints a PersistentVolume on the node named m2. _local_user NAME: prints its PVC and a workload.
_local_volume() {
    say "{apiVersion: v1, kind: PersistentVolume, metadata: {name: $1}, spec: {capacity: {storage: 1Mi}, storageClassName: '',
        accessModes: [ReadWriteOnce], local: {path: /var/log/files}, nodeAffinity: {required: {nodeSelectorTerms: [
        {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [m2]}]}]}}}}"
}
_local_user() {
    say "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: $1}, spec: {volumeName: $1, storageClassName: '',
        accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: $1}, spec: {selector: {matchLabels: {app: $1}}, template: {
        metadata: {labels: {app: $1}}, spec: {volumes: [{name: data, persistentVolumeClaim: {claimName: $1}}], containers: [
        {name: main, image: 'shoal.example/busybox:1', command: [sleep, '9999'], volumeMounts: [{name: data, mountPath: /data}]}]}}}}"
}

case_a_local_volume_does_not_follow_a_name_to_another_machine() {
    local name
    discard_cluster
    machines_make 3
    cluster_start 3
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    for name in m1 m2; do machine_exec "$name" sh -c "mkdir /var/log/files; echo disk-$name >/var/log/files/mark"; done
    for name in bound free; do _local_volume "$name" | machine_exec m3 shoal apply -f -; done
    _local_user bound | machine_exec m3 shoal apply -f -
    expect_soon_match 30 "the first pod" disk-m2 machine_exec m3 shoal exec deployment/bound -- cat /data/mark
    expect_soon_match 30 "three voters" '^3$' voters m3
    machine_power_off m2
    _restart_as m1 m2
    _local_volume new | machine_exec m3 shoal apply -f -
    for name in free new; do _local_user "$name" | machine_exec m3 shoal apply -f -; done
    expect_soon_match 60 "a volume for the new name" disk-m1 machine_exec m3 shoal exec deployment/new -- cat /data/mark
    sleep 35 # The node reviews its volumes in this time.
    for name in bound free; do expect_fail 1 machine_exec m3 shoal exec "deployment/$name" -- true; done
    machine_exec m1 shoal label node m2 shoal.dev/renamed-at-
    for name in bound free; do
        expect_soon_match 60 "$name, on the user's word" disk-m1 machine_exec m3 shoal exec "deployment/$name" -- cat /data/mark
    done
    discard_cluster
}

case_a_repaired_node_keeps_its_names_and_its_bans() {
    discard_cluster
    machines_make 3
    cluster_start 3
    _restart_as m2 other
    machine_power_off m3
    machine_exec m2 shoal node ban m3
    machine_power_off m1
    machine_signal m2 agent TERM
    await 10 _machine_has_no_agent m2
    machine_exec m2 env PYTHONPATH="$SHOAL_ROOT/tests/cluster/chaos" /usr/bin/python3 -B -c 'import state_file
with open("/var/lib/shoal/state.mdb", "r+b") as file:
    file.seek(next(value for key, value in state_file.tables(file.read())["objects"] if key.startswith(b"bans."))[0])
    file.write(b"damage")'
    expect_match "the repair" "bans.shoal.dev" "$(machine_exec m2 shoal admin state repair)"
    machine_exec m2 shoal admin state repair --accept-loss
    machine_spawn m2 agent shoal agent
    expect_soon_match 30 "the ban, which no peer has sent" m3 machine_exec m2 shoal node ban
    expect_equal "the names" "other m2" "$(machine_exec m2 shoal get nodes -o json |
        jq -r '.items[] | select(.status.shoal.self).metadata | .name + " " + .labels["shoal.dev/first-name"]')"
    discard_cluster
}

_reinstall() { # MACHINE
    machine_signal "$1" agent TERM
    await 10 _machine_has_no_agent "$1"
    machine_exec "$1" rm /var/lib/shoal/state.mdb
    cluster_agent_start "$1"
    expect_soon 30 "its earlier identity" grep -E 'member .* -> dead' "$(machine_log "$1")"
}

case_an_earlier_identity_is_neither_a_peer_nor_a_rival_for_the_name() {
    given_disposable_cluster
    _reinstall m2
    expect_soon_match 30 "one entry for the machine" '^1$' machine_exec m1 grep -c "^$(machine_address m2):" /var/lib/shoal/peers
    _restart_as m2 other
    expect_soon_match 20 "the first name" '^m2$' \
        machine_exec m2 shoal get node other -o 'jsonpath={.metadata.labels.shoal\.dev/first-name}'
}

_set_clock_offset() { # SECONDS
    machine_exec m1 /usr/bin/python3 -c 'import os, struct, sys
os.write(os.open("/etc/shoal/clock-offset", os.O_WRONLY | os.O_CREAT), struct.pack("q", int(sys.argv[1])))' "$1"
}

_pod_token_is_issued_after() { # SECONDS
    machine_exec m1 shoal exec client -- cat /var/run/secrets/kubernetes.io/serviceaccount/token </dev/null |
        jq -Re --argjson time "$1" 'split(".")[1] | gsub("-"; "+") | gsub("_"; "/") | @base64d | fromjson | .iat >= $time' | grep -x true
}

case_tokens_are_renewed_after_a_clock_step() {
    discard_cluster
    source "$SHOAL_ROOT/tests/cluster/chaos/prepare.sh"
    machines_make 1
    chaos_link "$SHOAL_BUILD_RELEASE" "$MACHINES_DIR/bin/shoal"
    _set_clock_offset -7200
    cluster_start 1
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    machine_exec m1 shoal apply -f - <<<'{apiVersion: v1, kind: Pod, metadata: {name: client},
        spec: {containers: [{name: c, image: "shoal.example/busybox:1", command: [sleep, "9999"]}]}}'
    expect_soon 30 "the pod has a token" _pod_token_is_issued_after 0
    # Issue times are rounded down by up to 12 minutes, so compare them with the middle of the step.
    expect_fail 1 _pod_token_is_issued_after $((EPOCHSECONDS - 3600))
    _set_clock_offset 0
    expect_soon 30 "the token is from after the step" _pod_token_is_issued_after $((EPOCHSECONDS - 3600))
    discard_cluster
}

case_dns_reaches_pods_on_the_host_network_and_behind_a_policy() {
    local pod containers='containers: [{name: c, image: "shoal.example/busybox:1", command: [sleep, "9999"]}]'
    given_disposable_cluster
    machine_exec m1 shoal apply -f - <<END
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: dns},
  spec: {podSelector: {}, policyTypes: [Ingress, Egress], egress: [{ports: [{port: 53, protocol: UDP}]}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: isolated}, spec: {$containers}}
---
{apiVersion: v1, kind: Pod, metadata: {name: host}, spec: {hostNetwork: true, dnsPolicy: ClusterFirstWithHostNet, $containers}}
END
    for pod in isolated host; do
        expect_soon_match 30 "a lookup in pod $pod" 'Name:.*kubernetes' \
            machine_exec m1 shoal exec "$pod" -- busybox nslookup -type=a kubernetes.default.svc.cluster.local
    done
}
