# shellcheck shell=bash
# shellcheck disable=SC2119 # The case needs no further definitions.
# The Gateway API, with the manifests of docs/how-to/gateway-api.md. tests/release/gateway covers the routing in detail.
source "$SHOAL_ROOT/tests/lib/gateway.sh"

# gateway_guide NAME...: prints the guide's manifests with these names.
gateway_guide() {
    local name
    for name; do
        awk -v name="$name" '/^```/ { if (text ~ "\n(metadata: .|  )name: " name "[}\n]") print "---" text; text = ""; next }
            { text = text "\n" $0 }' "$SHOAL_ROOT/docs/how-to/gateway-api.md"
    done
}

# gateway_backend NAME: a server in the namespace "shop" whose page is its name.
gateway_backend() {
    cat <<YAML
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: $1, namespace: shop}
spec:
  selector: {matchLabels: {app: $1}}
  template:
    metadata: {labels: {app: $1}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - {name: web, image: "shoal.example/busybox:1", command: [sh, -c, 'echo $1 >/tmp/index.html; exec httpd -f -p 8080 -h /tmp']}
---
{apiVersion: v1, kind: Service, metadata: {name: $1, namespace: shop}, spec: {selector: {app: $1}, ports: [{port: 80, targetPort: 8080}]}}
YAML
}

# gateway_pages HOST [OPTION...]: prints the distinct responses of all nodes.
gateway_pages() {
    local name
    local -a urls=()
    for name in $(cluster_names); do urls+=("http://$(machine_address "$name")/"); done
    machine_exec m6 curl -sS -m 5 -H "Host: $1" "${@:2}" "${urls[@]}" </dev/null 2>&1 | sort -u | xargs
}

case_a_gateway_routes_for_a_tenant() {
    given_cluster
    kubectl_start
    machine_exec m1 shoal create namespace shop
    kubeconfig_make shop --role edit --namespace shop
    gateway_definitions | machine_exec m1 shoal apply -f -
    { gateway_guide shoal public && gateway_backend shop; } | machine_exec m1 shoal apply -f -
    expect_match "a route without the guide's role" orbidden "$(gateway_guide shop | k_as shop m1 create -n shop -f -)"
    gateway_guide edit-routes | machine_exec m1 shoal apply -f -
    expect_match "a route with it" created "$(gateway_guide shop | k_as shop m1 create -n shop -f -)"

    expect_soon_match 30 "the missing Service" "500 Internal Server Error" gateway_pages shop.example.com -H 'Version: next'
    expect_soon_match 30 "its problem" "httproute/shop.*shop-next: the Service does not exist" machine_exec m2 shoal status
    gateway_backend shop-next | machine_exec m1 shoal apply -f -
    expect_soon_equal 60 "the match by header" shop-next gateway_pages shop.example.com -H 'Version: next'
    expect_soon_equal 30 "the conditions" "True True" \
        k m3 get httproute shop -n shop -o 'jsonpath={.status.parents[0].conditions[*].status}'
    expect_match "a route for the tenant's host" "httproutes \"shop\" is forbidden.*belongs to the namespace shop" \
        "$(gateway_guide shop | machine_exec m1 shoal apply -f - 2>&1)"
    expect_match "an Ingress for it" "belongs to the namespace shop" \
        "$(tenant_ingress default shop.example.com / | machine_exec m1 shoal apply -f - 2>&1)"

    gateway_guide site to-https | grep -v tls-acme | machine_exec m1 shoal apply -f -
    expect_soon_equal 30 "the redirect" https://www.example.org/ gateway_pages www.example.org -w '%{redirect_url}\n'

    machine_exec m1 shoal delete gatewayclass shoal
    expect_soon_equal 30 "the ports close" 000 gateway_pages shop.example.com -w '%{http_code}\n' --stderr /dev/null
    machine_exec m1 shoal access revoke shop
    machine_exec m1 shoal delete namespace shop
    machine_exec m1 shoal delete clusterrole edit-routes
    gateway_definitions | machine_exec m1 shoal delete -f -
    then_clean
}
