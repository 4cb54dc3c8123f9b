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
