# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# One namespace cannot take the hosts or the ports of another.

# tenant_ingress NAMESPACE HOST PATH: its Service has no pods, so a request that finds the route gets 503.
tenant_ingress() {
    cat <<YAML
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: site, namespace: $1}
spec: {rules: [{host: $2, http: {paths: [{path: $3, pathType: Prefix, backend: {service: {name: site, port: {number: 80}}}}]}}]}
YAML
}

# tenant_service NAME TYPE
tenant_service() {
    printf '%s\n' --- "{apiVersion: v1, kind: Service, metadata: {name: $1, namespace: red}, spec: {type: $2, ports: [{port: 80}]}}"
}

# _only_path_served PATH OTHER: checks that every node serves PATH of a.example, but not OTHER.
_only_path_served() {
    local name url
    for name in $(cluster_names); do
        url=http://$(machine_address "$name")
        [[ $(machine_exec m6 curl -s -m 5 -w '%{http_code} ' -H 'Host: a.example' -o /dev/null "$url$1" -o /dev/null "$url$2" </dev/null) == "503 404 " ]] ||
            return 1
    done
}

_dry_run_on_m5_says() {
    [[ $(tenant_ingress red c.example / | k_as red m5 apply --server-side --dry-run=server -f -) == *"$1"* ]]
}

case_an_ingress_host_belongs_to_one_namespace() {
    given_cluster
    kubectl_start
    machine_exec m1 shoal create namespace red
    machine_exec m1 shoal create namespace blue
    kubeconfig_make red --role edit --namespace red
    tenant_service old ClusterIP | machine_exec m1 shoal apply -f -
    await_replication

    machines_part m5 m6 # kubectl runs on m6.
    expect_soon 20 "a node that is cut off rejects a tenant's host" _dry_run_on_m5_says "cut off"
    machines_join m5 m6
    expect_soon 60 "it accepts the host after its return" _dry_run_on_m5_says serverside-applied

    # Each side of a partition accepts the host. Afterward the older Ingress has it everywhere.
    machines_part m1 m2
    tenant_ingress blue a.example /blue | machine_exec m1 shoal apply -f -
    tenant_ingress red a.example /red | machine_exec m5 shoal apply -f -
    machines_join m1 m2
    expect_soon 60 "only the older namespace is served" _only_path_served /blue /red
    expect_match "the status" "a.example belongs to the namespace blue" "$(machine_exec m3 shoal describe ingress site -n red)"
    expect_soon 10 "an Event" eval '[[ $(machine_exec m3 shoal get events -n red) == *HostTaken* ]]'
    machine_exec m1 shoal delete ingress site -n blue
    expect_soon 10 "the host passes on" _only_path_served /red /blue
    expect_match "a known conflict" "forbidden.*belongs to the namespace red" \
        "$(tenant_ingress blue a.example /blue | machine_exec m1 shoal apply -f - 2>&1)"

    tenant_ingress blue b.example / | machine_exec m1 shoal apply -f -
    tenant_service old LoadBalancer | machine_exec m1 shoal apply -f -
    expect_match "an old Service that is edited" "host port [0-9]+ is used by the Ingresses" \
        "$(machine_exec m1 shoal describe service old -n red)"
    expect_match "a tenant's new Service" "serves the Ingresses" \
        "$(tenant_service new LoadBalancer | k_as red m1 create -f -)"
    expect_match "a tenant's host port" "hostPort 443 is reserved for Ingresses" \
        "$(printf '%s\n' --- '{apiVersion: v1, kind: Pod, metadata: {name: p, namespace: red}, spec: {containers: [{name: c, image: c, ports: [{containerPort: 1, hostPort: 443}]}]}}' |
            k_as red m1 create -f -)"
    machine_exec m1 shoal access revoke red
    machine_exec m1 shoal delete namespace red blue
    then_clean
}
