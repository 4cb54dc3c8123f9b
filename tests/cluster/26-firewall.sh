# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# NetworkPolicies control which pods can connect to each other, regardless of their nodes.

# Deploys three apps that serve a page on port 8080, each on two machines.
talkers() {
    local app
    for app in db web outsider; do
        cat <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: $app}
spec:
  replicas: 2
  selector: {matchLabels: {app: $app}}
  template:
    metadata: {labels: {app: $app}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: shoal.example/busybox:1
          ports: [{name: page, containerPort: 8080}]
          command: [/bin/sh, -c, 'mkdir /www; echo $app >/www/index.html; exec httpd -f -p 8080 -h /www']
          readinessProbe: {httpGet: {path: /, port: page}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: $app}
spec: {type: NodePort, selector: {app: $app}, ports: [{port: 80, targetPort: page}]}
---
YAML
    done
}
db_policy() {
    cat <<'YAML'
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db}
spec:
  podSelector: {matchLabels: {app: db}}
  policyTypes: [Ingress, Egress]
  ingress: [{from: [{podSelector: {matchLabels: {app: web}}}], ports: [{port: page}]}]
YAML
}

# admitted APP NAME: prints how many of APP's two pods get responses to both of their requests to Service NAME.
admitted() {
    local pod
    local -i count=0
    for pod in $(pods m1 ".items[] | select(.metadata.labels.app == \"$1\") | .metadata.name"); do
        ! machine_exec m1 shoal exec "$pod" -- sh -c "timeout 1 wget -qO- http://$2/ && timeout 1 wget -qO- http://$2/" </dev/null >/dev/null 2>&1 || count+=1
    done
    printf %s "$count"
}

case_network_policies_are_kept() {
    local port node
    given_cluster
    talkers | machine_exec m1 shoal apply -f -
    await_ready m1 6
    expect_soon_equal 20 "without a policy" 2 admitted outsider db
    db_policy | machine_exec m3 shoal apply -f -
    await_replication
    for node in $(pods m1 '.items[] | select(.metadata.labels.app == "db") | .spec.nodeName'); do
        expect_soon_match 20 "the policy on $node" policies machine_exec "$node" nft list tables
    done
    expect_soon 5 "outsiders are kept out" eval '[[ $(admitted outsider db) == 0 ]]'
    expect_soon_equal 20 "who may, may" 2 admitted web db
    expect_equal "the database begins nothing" 0 "$(admitted db outsider)"
    expect_soon_equal 20 "others are as before" 2 admitted outsider web
    port=$(service_get m1 db '.spec.ports[0].nodePort')
    expect_fail 28 machine_exec m6 curl -sS -m 2 "http://$(machine_address m1):$port/"
    # New pods must be in both address lists before they receive any traffic.
    machine_exec m2 shoal rollout restart deployment/db deployment/web
    machine_exec m2 shoal rollout status deployment/db
    machine_exec m2 shoal rollout status deployment/web
    await_ready m1 6
    expect_soon 5 "new ones that may" eval '[[ $(admitted web db) == 2 ]]'
    expect_equal "new ones that are fenced" 0 "$(admitted outsider db)"
    # The agent restores the firewall rules after someone flushes them.
    machine_exec m1 sh -c 'nft list tables | grep policies | while read -r table; do nft delete $table; done'
    expect_soon 5 "it is made again" eval '[[ $(admitted outsider db) == 0 ]]'
    machine_exec m4 shoal delete networkpolicy db
    expect_soon 5 "without it again" eval '[[ $(admitted outsider db) == 2 ]]'
    expect_soon 20 "no table is left" eval '[[ $(machine_exec m1 nft list tables) != *policies* ]]'
    talkers | machine_exec m1 shoal delete -f -
    then_clean
}

# _pod_on NAMESPACE NAME MACHINE: a pod that serves a page on port 8080.
_pod_on() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $2, namespace: $1}
spec:
  nodeName: $3
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [httpd, -f, -p, '8080']}]
YAML
    await 30 machine_exec m1 shoal exec -n "$1" "$2" -- nc 127.0.0.1 8080 -e true </dev/null
}
# _service_to NAME ADDRESS PORT NODE_PORT: a Service with a manually defined TCP and UDP endpoint.
_service_to() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: Service
metadata: {name: $1}
spec: {type: NodePort, ports: [{name: t, port: 80, nodePort: $4}, {name: u, port: 80, nodePort: $4, protocol: UDP}]}
---
apiVersion: v1
kind: Endpoints
metadata: {name: $1}
subsets: [{addresses: [{ip: $2}], ports: [{name: t, port: $3}, {name: u, port: $3, protocol: UDP}]}]
YAML
}
_in_tenant() { machine_exec m1 nsenter -t "$TENANT_PID" -n "$@"; }
_tenant_connects() { _in_tenant timeout 0.5 bash -c "exec 3<>/dev/tcp/$1/$2" 2>/dev/null; }
# A refused connection also counts, because its packet reached the destination.
_tenant_reaches() { _tenant_connects "$@" || (($? == 1)); }
_tenant_sends() { _in_tenant bash -c "printf evil >/dev/udp/$1/$2" 2>/dev/null || true; }
_evil_count() { machine_exec "$1" nft -j list chain inet evil input | jq '[.. | .packets? // empty] | add'; }
_mlflow_problem() { machine_exec m1 shoal get pipelinerun "$1" -o json | jq -r '.status.mlflow.message // ""'; }
_run_sent_to() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: shoal.dev/v1
kind: PipelineRun
metadata: {name: $1}
spec:
  mlflow: {uri: 'http://$2'}
  steps: [{name: a, template: {spec: {containers: [{name: main, image: 'shoal.example/busybox:1', command: ['true']}]}}}]
YAML
}
# Expands to more rules than a namespace may have.
_flood_policies() {
    jq -nc 'range(17) as $i | {apiVersion: "networking.k8s.io/v1", kind: "NetworkPolicy", metadata: {name: "flood-\($i)"},
        spec: {podSelector: {}, ingress: [range(256) | {ports: [{port: 1}, {port: 1, protocol: "UDP"}]}]}}' | sed 's/^/---\n/'
}

case_a_tenant_cannot_get_around_the_network_rules() {
    local machine victim address port link_local mac TENANT_PID second=198.51.100.2
    given_cluster
    machine_exec m1 shoal create namespace bank
    _pod_on default tenant m1
    _pod_on bank victim m2
    TENANT_PID=$(machine_exec m1 pgrep -ox httpd) # It forks for each connection.
    victim=$(machine_exec m1 shoal get pod -n bank victim -o json | jq -r .status.podIP)
    for machine in m1 m2; do # counts the datagrams that get past the agent's rules
        machine_exec "$machine" nft 'add table inet evil; add chain inet evil input { type filter hook input priority 100; }
            add rule inet evil input meta l4proto udp @th,64,32 0x6576696c counter'
    done
    machine_exec m2 ip address add "$second/32" dev lo
    machine_exec m1 ip route add "$second" via "$(machine_address m2)"
    _service_to gossip "$(machine_address m2)" 7600 30760
    _service_to tunnel "$(machine_address m2)" 7601 30761
    _service_to victim "$victim" 8080 30808
    await_replication
    for machine in m1 m2 m3; do
        expect_soon 5 "a Service leads to the victim at $machine" _tenant_connects "$(machine_address "$machine")" 30808
    done

    # Try the ports of the nodes themselves.
    for address in "$(machine_address m1)" "$(machine_address m2)" "$second" "${victim%.*}.1"; do
        expect_soon 5 "another port of $address" _tenant_reaches "$address" 6443
        expect_fail 124 _tenant_connects "$address" 7600
        for port in 7600 7601 7602; do _tenant_sends "$address" "$port"; done
    done
    for machine in m1 m2 m3; do
        expect_fail 124 _tenant_connects "$(machine_address "$machine")" 30760
        for port in 30760 30761; do _tenant_sends "$(machine_address "$machine")" "$port"; done
    done
    machine_exec m1 sysctl -qw net.ipv6.conf.all.disable_ipv6=0
    expect_soon 5 "IPv6 is disabled again" eval '! machine_exec m1 ip -6 -o address | grep -E " sh[0-9a-f]{13} "'
    mac=$(_in_tenant ip -j neigh show nud permanent | jq -r '.[0].lladdr')
    link_local=$(printf 'fe80::%02x%s:%sff:fe%s:%s%s' $((0x${mac:0:2} ^ 2)) "${mac:3:2}" "${mac:6:2}" "${mac:9:2}" "${mac:12:2}" "${mac:15:2}")
    for address in "$link_local" ff02::1; do _tenant_sends "$address%eth0" 7600; done
    _tenant_sends "$second" 7603
    expect_soon 5 "only the datagram to another port arrives" eval '[[ "$(_evil_count m1) $(_evil_count m2)" == "0 1" ]]'

    # Neither a Service nor the agent can be used to bypass the victim's policy.
    machine_exec m1 shoal apply -f - <<<'{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny, namespace: bank}, spec: {podSelector: {}}}'
    expect_soon 20 "m2 has the policy" eval 'machine_exec m2 nft list tables | grep policies'
    expect_soon 5 "the victim is closed" eval '! _tenant_connects "$victim" 8080'
    for machine in m1 m2 m3; do expect_fail 124 _tenant_connects "$(machine_address "$machine")" 30808; done
    _run_sent_to direct "$victim:8080"
    _run_sent_to service victim.default.svc
    _run_sent_to gossip gossip.default.svc
    expect_soon 30 "not to the pod" eval '[[ $(_mlflow_problem direct) == *"do not allow ingress"* ]]'
    expect_soon 30 "nor through a Service" eval '[[ $(_mlflow_problem service) == *"do not allow ingress"* ]]'
    expect_soon 30 "nor to an agent" eval '[[ $(_mlflow_problem gossip) == *reserved* ]]'

    # A namespace that exceeds its rule budget is isolated, and the reason is reported.
    _flood_policies | machine_exec m1 shoal apply -f -
    expect_soon 10 "an Event" eval '[[ $(machine_exec m3 shoal get events) == *NamespaceIsolated*"too many rules"* ]]'
    expect_soon 10 "status" eval '[[ $(machine_exec m3 shoal status) == *"namespace default is isolated"* ]]'
    expect_fail 124 _tenant_connects "$second" 6443
    machine_exec m1 shoal delete networkpolicy flood-0 flood-1
    expect_soon 10 "the isolation ends" _tenant_reaches "$second" 6443
    expect_soon 10 "in status too" eval '[[ $(machine_exec m3 shoal status) != *"is isolated"* ]]'

    _flood_policies | tail -n +5 | machine_exec m1 shoal delete -f -
    for machine in m1 m2; do machine_exec "$machine" nft delete table inet evil; done
    machine_exec m2 ip address del "$second/32" dev lo
    machine_exec m1 ip route del "$second"
    machine_exec m1 shoal delete pipelinerun direct service gossip
    machine_exec m1 shoal delete service gossip tunnel victim
    machine_exec m1 shoal delete endpoints gossip tunnel victim
    machine_exec m1 shoal delete pod tenant
    machine_exec m1 shoal delete namespace bank
    then_clean
}
