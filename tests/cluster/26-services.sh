# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# Services: virtual IPs, node ports and their endpoints, accessed from pods, nodes and outside the cluster (m6).

# web_deployment REPLICAS [VERSION]: its pods become Ready only when they respond.
web_deployment() {
    cat <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: $1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: shoal.example/web:${2:-1}
          # With a small request, a busy host can starve nginx for seconds. It resets its accept queue when it is stopped.
          resources: {requests: {cpu: 400m}}
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 1}
YAML
}

# service_get VIA NAME PATH: prints the Service's field at that jq path.
service_get() { machine_exec "$1" shoal get service "$2" -o json | jq -r "$3"; }

# answers FROM URL: sends 30 requests and prints the hosts that responded, one per line.
answers() {
    machine_exec "$1" sh -c 'for i in $(seq 30); do curl -sS -m 5 "$0" || echo "failed: $?"; done' "$2" </dev/null |
        sed -n 's/.*Hello from \(.*\)<.h1>/\1/p; /failed/p' | sort -u
}
_answer_from() { [[ $(answers "$1" "$2" | grep -c '^web-') == "$3" && $(answers "$1" "$2" | grep -c failed) == 0 ]]; }

# expect_net_check VIA BROKEN OTHERS: one report must match BROKEN and not OTHERS. A probe waits for only a second, so on a
# busy host a report can also name a connection that works.
expect_net_check() {
    await 20 _net_check_names "$@" || fail "expected /$2/ without /$3/, but net check says"$'\n'"$output"
}
_net_check_names() {
    output=$(machine_exec "$1" shoal net check 2>&1)
    (($? == 1)) && [[ $output =~ $2 && ! $output =~ $3 ]]
}

# One node drops the packets that another node sends to its pod network.
_net_check_names_a_pair() {
    expect_soon 10 "all connections work" machine_exec m2 shoal net check
    machine_exec m4 nft -f - <<RULES
table ip cut {
    chain input { type filter hook prerouting priority raw; ip saddr $(machine_address m5) tcp dport 7600 drop; }
}
RULES
    expect_net_check m1 "m5 +node +m4 +no response within 1 s" "m[1-4] +(node|pods) +m"
    machine_exec m4 nft delete table ip cut
}

case_services_work_from_everywhere() {
    local address port name
    given_cluster
    { web_deployment 3 && cat <<'YAML'; } | machine_exec m1 shoal apply -f -
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  selector: {app: web}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: v1
kind: Service
metadata: {name: front}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 8000, targetPort: 8080}]
---
apiVersion: v1
kind: Service
metadata: {name: empty}
spec:
  type: LoadBalancer
  selector: {app: wbe}
  ports: [{name: http, port: 80}, {name: api, port: 6443}]
YAML
    await_ready m1 3
    await_replication
    address=$(service_get m2 web .spec.clusterIP)
    port=$(service_get m3 web '.spec.ports[0].nodePort')
    for name in m1 m4; do
        expect_soon 20 "three pods answer $name at $address" _answer_from "$name" "http://$address/" 3
    done
    expect_soon 20 "they answer m6 at the port of a machine" _answer_from m6 "http://$(machine_address m5):$port/" 3
    expect_soon 20 "and at that of the load balancer" _answer_from m6 "http://$(machine_address m2):8000/" 3
    expect_equal "the load balancer is the machines" 5 "$(service_get m1 front '.status.loadBalancer.ingress | length')"
    expect_fail 7 machine_exec m1 curl -sS -m 5 "http://$(service_get m1 empty .spec.clusterIP)/" # refused at once
    expect_match "endpoints" "web +([0-9.]+:8080,?){3} " "$(machine_exec m4 shoal get endpoints)"
    expect_match "slices" "web-[0-9a-f]+ +IPv4 +8080 +([0-9.]+,?){3} " "$(machine_exec m4 shoal get endpointslices)"
    expect_match "describe" "web-[a-z0-9-]+ +[0-9.]+ +m[1-5] +Ready" "$(machine_exec m3 shoal describe service web)"
    expect_match "a hint" "no pod matches app=wbe; did you mean app=web\?" "$(machine_exec m3 shoal describe service empty)"
    expect_match "a port of the agents" "host port 6443 is used by Shoal's agents" "$(machine_exec m3 shoal describe service empty)"
    _net_check_names_a_pair
    kubectl_start
    expect_match "expose" "service/exposed exposed" "$(k m2 expose deployment web --name exposed --port 80 --target-port 8080)"
    await_replication
    expect_match "kubectl describes it" "Endpoints: +([0-9.]+:8080,?){3}" "$(k m3 describe service exposed)"
    k m4 delete service exposed
    # Applying the manifest again preserves the allocated values.
    machine_exec m3 shoal get service web -o yaml | machine_exec m4 shoal apply -f -
    await_replication
    expect_equal "the same address" "$address $port" "$(service_get m5 web '.spec | "\(.clusterIP) \(.ports[0].nodePort)"')"
    machine_exec m1 shoal delete service web front empty
    expect_soon 20 "the port of the machine is closed" eval '! machine_exec m6 curl -sS -m 2 "http://$(machine_address m5):$port/" </dev/null 2>/dev/null'
    machine_exec m1 shoal delete deployment web
    then_clean
}

case_an_update_fails_no_request() {
    local address port name
    given_cluster
    { web_deployment 3 && cat <<'YAML'; } | machine_exec m1 shoal apply -f -
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  selector: {app: web}
  ports: [{port: 80, targetPort: http}]
YAML
    await_ready m1 3
    address=$(service_get m1 web .spec.clusterIP)
    port=$(service_get m1 web '.spec.ports[0].nodePort')
    for name in m1 m2 m3; do
        expect_soon 20 "the node port of $name answers" _answer_from m6 "http://$(machine_address "$name"):$port/" 3
    done
    load_begin m6 100 "http://$(machine_address m1):$port/" "http://$(machine_address m3):$port/"
    load_begin m2 100 "http://$address/"
    web_deployment 3 2 | machine_exec m1 shoal apply -f -
    machine_exec m1 shoal rollout status deployment web --timeout 60s
    machine_exec m1 shoal scale deployment web --replicas 1
    await_ready m1 1
    expect_match "requests of m6" '[0-9]{3,} requests, 0 failed' "$(load_end m6)"
    expect_match "requests of m2" '[0-9]{3,} requests, 0 failed' "$(load_end m2)"
    machine_exec m1 shoal delete service web
    machine_exec m1 shoal delete deployment web
    then_clean
}

# traces NAME: prints the network configuration that the agent added to the machine.
traces() { machine_exec "$1" sh -c 'ip -o link show type bridge; ip -o link show type veth | grep -v eth0; ip route show proto 83; nft list tables' 2>&1; }

case_a_node_leaves_without_a_gap() {
    local port name
    given_cluster
    { web_deployment 5 && cat <<'YAML'; } | machine_exec m1 shoal apply -f -
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  selector: {app: web}
  ports: [{port: 80, targetPort: http}]
YAML
    await_ready m1 5
    port=$(service_get m1 web '.spec.ports[0].nodePort')
    for name in m1 m2; do
        expect_soon 20 "the node port of $name answers" _answer_from m6 "http://$(machine_address "$name"):$port/" 5
    done
    load_begin m6 100 "http://$(machine_address m1):$port/" "http://$(machine_address m2):$port/"
    expect_match "it has left" "has left the cluster" "$(machine_exec m3 shoal leave)"
    await_ready m1 5 m3
    expect_match "requests" '[0-9]{3,} requests, 0 failed' "$(load_end m6)"
    expect_soon 20 "its agent has ended" eval '! machine_spawned m3 agent'
    expect_equal "nothing is left on the machine" "" "$(traces m3)"
    expect_soon_equal 20 "four members" 4 members_alive m1
    cluster_agent_start m3
    cluster_await_members m1 5
    # Pods also leave a node when a user adds a NoExecute taint.
    kubectl_start
    k m2 taint node m4 service=now:NoExecute
    await_ready m1 5 m4
    k m2 taint node m4 service-
    machine_exec m1 shoal delete service web
    machine_exec m1 shoal delete deployment web
    then_clean
}
