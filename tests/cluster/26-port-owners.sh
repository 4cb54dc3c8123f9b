# shellcheck shell=bash
# A tenant cannot take a port of a node from its owner, even with a grant for host ports.

# _port_server NAMESPACE NAME HOST_PORT REPLICAS: a Deployment on m1 that serves the name of its namespace.
_port_server() {
    echo "{apiVersion: apps/v1, kind: Deployment, metadata: {name: $2, namespace: $1}, spec: {replicas: $4,
        selector: {matchLabels: {app: $2}}, template: {metadata: {labels: {app: $2}}, spec: {terminationGracePeriodSeconds: 0,
        nodeSelector: {kubernetes.io/hostname: m1}, containers: [{name: c, image: 'shoal.example/busybox:1',
        ports: [{containerPort: 80, hostPort: $3}], command: [sh, -c, 'echo $1 >/dev/shm/index.html; exec httpd -f -h /dev/shm']}]}}}}"
}
# _port_balancer NAMESPACE PORT
_port_balancer() {
    echo "{apiVersion: v1, kind: Service, metadata: {name: port-$2, namespace: $1},
        spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: $2, targetPort: 80}]}}"
}
_port_ingress() {
    echo "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: $1, namespace: shop}, spec: {rules: [{host: $1.example,
        http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: port-2222, port: {number: 2222}}}}]}}]}}"
}
_port_tenant() { machine_exec m1 env KUBECONFIG="$MACHINES_DIR/shared/$1.conf" shoal "${@:2}" -n "$1"; }
_port_page() { machine_exec m2 curl -s -m 3 -H 'Host: a.example' "http://$(machine_address m1):$1/" || echo nobody; }
_port_leads_to() { expect_soon_match 45 "port $1" "^$2\$" _port_page "$1"; }
_port_status_shows() { expect_soon_match 45 "the status" "$1" machine_exec m1 shoal get nodes,pods -A -o json; }
_port_host_serves() { machine_spawn m1 "host-$1" python3 -m http.server --directory "$MACHINES_DIR/shared/host" "$1"; }

_port_tenants_create() {
    local name
    machine_exec m1 shoal apply -f - <<<"{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: ports},
        rules: [{apiGroups: [security.shoal.dev], resources: [hostports], verbs: [use]}]}"
    for name in bank shop; do
        machine_exec m1 shoal create namespace "$name"
        machine_exec m1 shoal access create "$name" --role edit --namespace "$name" >/dev/null
        machine_exec m1 shoal kubeconfig --access "$name" >"$MACHINES_DIR/shared/$name.conf"
        machine_exec m1 shoal apply -f - <<<"{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: $name},
            roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: ports},
            subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: 'system:serviceaccounts:$name'}]}"
    done
}

_port_of_a_namespace_stays() {
    _port_server shop early 5432 0 | _port_tenant shop apply -f -
    _port_server bank web 6379 1 | _port_tenant bank apply -f -
    _port_balancer bank 5432 | _port_tenant bank apply -f -
    _port_leads_to 5432 bank
    _port_tenant bank scale deployment/web --replicas 0
    _port_leads_to 6379 nobody
    _port_tenant shop scale deployment/early --replicas 1
    _port_server shop late 6379 1 | _port_tenant shop apply -f -
    _port_status_shows 'hostPort 5432 is in use: a Service of another namespace'
    _port_status_shows 'hostPort 6379 is in use: a workload of another namespace'
    _port_tenant bank scale deployment/web --replicas 1
    _port_leads_to 6379 bank
    _port_leads_to 5432 bank
}

_port_is_refused() { expect_match "port $2" 'had another owner' "$(_port_balancer "$1" "$2" | _port_tenant "$1" apply -f - 2>&1)"; }
_port_of_a_deleted_service_stays() {
    local port
    _port_balancer bank 443 | machine_exec m1 shoal apply -f -
    _port_leads_to 443 bank
    expect_soon 45 "the node has saved the owner" machine_exec m1 grep -q ' 443 bank$' /var/lib/shoal/ports
    _port_ingress a | _port_tenant shop apply -f -
    _port_tenant bank delete service port-443 port-5432
    _port_status_shows 'the HTTP or HTTPS port is in use'
    _port_is_refused shop 5432
    _port_balancer bank 443 | machine_exec m1 shoal apply -f -
    _port_balancer bank 5432 | _port_tenant bank apply -f -
    for port in 443 5432; do _port_leads_to "$port" bank; done
    _port_tenant shop delete ingress a
    expect_match "port 80" 'serves the Ingresses' "$(_port_balancer bank 80 | _port_tenant bank apply -f - 2>&1)"
}

_port_of_the_host_stays() {
    local port
    _port_server shop web 22 1 | _port_tenant shop apply -f -
    # The host's server starts just after the proxy has closed the port.
    _port_ingress a | _port_tenant shop apply -f -
    expect_soon 45 "the proxy listens" machine_exec m2 curl -so /dev/null -m 3 "http://$(machine_address m1)/"
    _port_tenant shop delete ingress a
    _port_leads_to 80 nobody
    _port_balancer shop 2222 | _port_tenant shop apply -f -
    _port_leads_to 2222 shop
    _port_host_serves 80
    _port_leads_to 80 host
    for port in 22 2222; do _port_host_serves "$port" && _port_leads_to "$port" host; done
    _port_ingress a | _port_tenant shop apply -f -
    for port in 22 80 2222; do machine_signal m1 "host-$port" KILL; done
    machine_signal m1 agent KILL
    cluster_agent_start m1
    _port_status_shows 'used port 22, the hostPort of a pod in namespace shop'
    _port_status_shows 'used port 2222 of Service shop/port-2222'
    _port_status_shows 'the HTTP or HTTPS port is in use'
    for port in 22 80 2222; do expect_match "port $port" nobody "$(_port_page "$port")"; done

    # An administrator does not have to wait.
    _port_balancer bank 22 | machine_exec m1 shoal apply -f -
    _port_ingress b | machine_exec m1 shoal apply -f -
    _port_leads_to 22 bank
    _port_leads_to 80 shop
}

_port_conflicts() { machine_exec m1 shoal get node m1 -o json | jq -r '.status.conditions[] | select(.type == "ServicePortInUse").message'; }
_port_of_a_backend_is_no_conflict() {
    machine_exec m1 shoal create namespace edge
    _port_server edge web 80 1 | sed 's/Port: 80/&88/g; s/httpd/& -p 8088/; s/nodeSelector/hostNetwork: true, &/' | machine_exec m1 shoal apply -f -
    _port_leads_to 8088 edge
    _port_balancer edge 8088 | machine_exec m1 shoal apply -f -
    expect_soon_match 45 "a Service for another port" 8088 _port_conflicts
    _port_balancer edge 8088 | sed 's/targetPort: 80/&88/' | machine_exec m1 shoal apply -f -
    expect_soon_match 45 "a Service for the same port" '^$' _port_conflicts
}

_port_on_loopback() { machine_exec m1 curl -s -m 3 http://127.0.0.1:32088/ || echo nobody; }
_port_table_handle() { machine_exec m1 nft -a list table ip shoal0-services | sed -n 1p; }
case_ports_of_services_change_without_a_new_table() {
    local handle label=pod-security.kubernetes.io/enforce
    given_disposable_cluster
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar" m1
    mkdir -p "$MACHINES_DIR/shared/host"
    echo host >"$MACHINES_DIR/shared/host/index.html"
    _port_host_serves 8088
    _port_leads_to 8088 host
    machine_exec m1 shoal create namespace edge
    machine_exec m1 shoal label namespace edge "$label=privileged"
    _port_server edge web 0 1 | machine_exec m1 shoal apply -f -
    _port_balancer edge 8088 | sed 's/targetPort: 80/&, nodePort: 32088/' | machine_exec m2 shoal apply -f -
    expect_soon_match 45 "the conflict" 8088 _port_conflicts
    expect_soon_match 45 "the node port on 127.0.0.1" edge _port_on_loopback
    handle=$(_port_table_handle)
    machine_signal m1 host-8088 KILL
    _port_leads_to 8088 edge
    machine_exec m1 shoal label --overwrite namespace edge "$label=baseline"
    expect_soon_match 10 "that port without the privilege" nobody _port_on_loopback
    expect_equal "the table" "$handle" "$(_port_table_handle)"
}

_port_on_localhost() { machine_exec m1 curl -s -m 3 "http://localhost:$1/" || echo nobody; }
_port_on_localhost_leads_to() { expect_soon_match 45 "port $1 of localhost" "^$2\$" _port_on_localhost "$1"; }
case_a_tenant_needs_a_grant_for_localhost() {
    local port
    given_disposable_cluster
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar" m1
    mkdir -p "$MACHINES_DIR/shared/host"
    echo host >"$MACHINES_DIR/shared/host/index.html"
    # Clients try 127.0.0.1 too, so a server that listens only on ::1 would lose them.
    machine_spawn m1 host python3 -m http.server --directory "$MACHINES_DIR/shared/host" --bind ::1 7001
    _port_on_localhost_leads_to 7001 host
    machine_exec m1 shoal create namespace shop
    machine_exec m1 shoal access create shop --role edit --namespace shop >/dev/null
    machine_exec m1 shoal kubeconfig --access shop >"$MACHINES_DIR/shared/shop.conf"
    _port_server shop web 0 1 | _port_tenant shop apply -f -
    _port_balancer shop 7001 | sed 's/metadata: {/&labels: {shoal.dev\/compose-project: p}, /' | _port_tenant shop apply -f -
    for port in 7002 7003; do _port_balancer shop "$port" | machine_exec m1 shoal apply -f -; done
    _port_tenant shop label service port-7002 shoal.dev/compose-project=p
    machine_exec m1 shoal label service port-7003 -n shop shoal.dev/compose-project=p
    _port_on_localhost_leads_to 7003 shop
    for port in 7001 7002; do _port_leads_to "$port" shop; done
    expect_equal "the host's port" host "$(_port_on_localhost 7001)"
    expect_equal "the port that the tenant has labeled" nobody "$(_port_on_localhost 7002)"

    machine_exec m1 shoal access grant shop --host-port 7002
    _port_on_localhost_leads_to 7002 shop
    machine_exec m1 shoal get clusterrolebindings -o name | grep shoal:grant:shop | machine_exec m1 xargs shoal delete
    _port_on_localhost_leads_to 7002 nobody
    machine_exec m1 shoal label namespace shop pod-security.kubernetes.io/enforce=baseline
    _port_on_localhost_leads_to 7003 nobody
}

case_each_port_of_a_node_has_one_owner() {
    discard_cluster # The proxy keeps its ports for 15 minutes after the Ingresses of earlier cases.
    given_disposable_cluster
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar" m1
    mkdir -p "$MACHINES_DIR/shared/host"
    echo host >"$MACHINES_DIR/shared/host/index.html"
    _port_of_a_backend_is_no_conflict
    _port_tenants_create
    _port_of_a_namespace_stays
    _port_of_a_deleted_service_stays
    _port_of_the_host_stays
}
