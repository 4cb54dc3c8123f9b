# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# Services without a selector forward to addresses outside the cluster. m6 acts as the database.

# Requests "/" from m6 in every way: from a pod, from a node, from m6 itself through a node port, by name, and through
# the Ingress.
_outside_answers() {
    local port asker=$1
    port=$(service_get m1 db '.spec.ports[0].nodePort')
    expect_soon 20 "a pod asks by the Service's name" eval '[[ $(asked get db:5432/) == seen* ]]'
    expect_soon_match 20 "a machine" "^seen" machine_exec m2 curl -sS -m 2 "http://$(service_get m2 db .spec.clusterIP):5432/"
    expect_soon_match 20 "m6 at a node port" "^seen $(machine_address m3)" \
        machine_exec m6 curl -sS -m 2 "http://$(machine_address m3):$port/"
    expect_soon 20 "the Ingress" eval '[[ $(machine_exec m6 curl -sS -m 2 -H "Host: db.example" "http://$(machine_address m4)/" </dev/null) == seen* ]]'
}

case_services_lead_outside() {
    local asker
    given_cluster
    serve_world
    { names_asker && cat <<'YAML'; } | machine_exec m1 shoal apply -f -
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {type: NodePort, ports: [{name: sql, port: 5432}]}
---
apiVersion: v1
kind: Service
metadata: {name: hosts}
spec: {clusterIP: None}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: hosts-a, labels: {kubernetes.io/service-name: hosts}}
addressType: IPv4
endpoints: [{addresses: [192.0.2.7], hostname: seven}, {addresses: [192.0.2.8]}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: db}
spec:
  rules:
    - host: db.example
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: db, port: {name: sql}}}}]}
YAML
    await_ready m1 1
    asker=$(pods m1 '.items[0].status.podIP')
    await_replication
    expect_match "what is missing" "no EndpointSlice with the label kubernetes.io/service-name: db" \
        "$(machine_exec m2 shoal describe service db)"
    kubectl_start
    k m2 create -f - <<YAML
apiVersion: v1
kind: Endpoints
metadata: {name: db}
subsets: [{addresses: [{ip: $(machine_address m6)}], ports: [{name: sql, port: 8080}]}]
YAML
    _outside_answers "$asker"
    await_replication
    expect_match "a slice is made of them" "^db-0 +IPv4 +8080 +$(machine_address m6) " "$(k m3 get endpointslices --no-headers | grep ^db)"
    k m3 delete endpoints db
    expect_soon 20 "nobody is there" eval '[[ $(asked get db:5432/) != seen* ]]'
    machine_exec m4 shoal apply -f - <<YAML
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: db-a, labels: {kubernetes.io/service-name: db}}
addressType: IPv4
endpoints: [{addresses: [$(machine_address m6)]}]
ports: [{name: sql, port: 8080}]
YAML
    _outside_answers "$asker"
    expect_match "it is described" "$(machine_address m6)" "$(machine_exec m2 shoal describe service db)"
    expect_match "names of a headless one" "192.0.2.7.*192.0.2.8|192.0.2.8.*192.0.2.7" "$(asked find hosts.default.svc.cluster.local | xargs)"
    expect_match "one of them" "192.0.2.7" "$(asked find seven.hosts.default.svc.cluster.local)"
    machine_exec m1 shoal delete ingress db
    machine_exec m1 shoal delete service db hosts
    machine_exec m1 shoal delete endpointslice db-a hosts-a
    machine_exec m1 shoal delete pod asker
    end_world
    then_clean
}
