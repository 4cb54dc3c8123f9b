# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# Pods resolve Services and other pods by name.

# Serves a page that fetches another page by name, so that a test can query the pod while its node's agent is down.
names_asker() {
    cat <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: asker}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: shoal.example/busybox:1
      command:
        - /bin/sh
        - -c
        - |
          mkdir -p /www/cgi-bin
          printf '#!/bin/sh\necho; wget -qO- "http://$QUERY_STRING" 2>&1\n' >/www/cgi-bin/get
          printf '#!/bin/sh\necho; nslookup $(echo $QUERY_STRING | tr + " ") 2>&1\n' >/www/cgi-bin/find
          chmod +x /www/cgi-bin/*
          exec httpd -f -p 8080 -h /www
YAML
}

# asked TOOL QUERY: runs the query in the pod at $asker and prints the result.
asked() { machine_exec m1 curl -sS -m 5 "http://$asker:8080/cgi-bin/$1?$2" </dev/null; }

case_pods_find_services_and_pods_by_name() {
    local node ip asker
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {clusterIP: None, selector: {app: web}, ports: [{name: http, port: 8080}]}
---
apiVersion: v1
kind: Pod
metadata: {name: server, labels: {app: web}}
spec:
  hostname: first
  subdomain: web
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: shoal.example/web:1}]
YAML
    names_asker | machine_exec m1 shoal apply -f -
    await_ready m1 2
    node=$(pods m1 '.items[] | select(.metadata.name == "asker").spec.nodeName')
    ip=$(pods m1 '.items[] | select(.metadata.name == "server").status.podIP')
    asker=$(pods m1 '.items[] | select(.metadata.name == "asker").status.podIP')
    expect_soon 20 "the Service's name leads to its pod" eval '[[ $(asked get web:8080/) == *"version 1"* ]]'
    expect_match "the pod's own name" "$ip" "$(asked find first.web.default.svc.cluster.local)"
    expect_match "the name of its address" 'first.web.default.svc.cluster.local' "$(asked find "$ip")"
    expect_match "its ports" 'service = 0 100 8080 first.web' "$(asked find -type=SRV+web.default.svc.cluster.local)"
    expect_match "its address as a name" 'version 1' "$(asked get "${ip//./-}.default.pod.cluster.local:8080/")"
    expect_match "a name that nobody has" NXDOMAIN "$(asked find nobody.default.svc.cluster.local)"

    # Names still resolve while the node's agent is down.
    machine_signal "$node" agent KILL
    expect_match "while no agent runs" 'version 1' "$(asked get web:8080/)"
    cluster_agent_start "$node"
    machine_exec m1 shoal delete pod server
    expect_soon 10 "the name is gone with its pod" eval '[[ $(asked get web:8080/) == *"bad address"* ]]'
    machine_exec m1 shoal delete pod asker
    machine_exec m1 shoal delete service web
    then_clean
}
