# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# Five machines on two links that a router connects. m4 and m5 are on the second link.

# Runs a pod on every machine that serves a large file. Full-size packets must get through, because TCP forbids
# fragmentation.
links_pods() {
    cat <<'YAML'
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: all}
spec:
  selector: {matchLabels: {app: all}}
  template:
    metadata: {labels: {app: all}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: shoal.example/busybox:1
          command: [/bin/sh, -c, 'mkdir /www; dd if=/dev/zero of=/www/big bs=1000 count=300 2>&1; exec httpd -f -p 8080 -h /www']
          readinessProbe: {httpGet: {path: /big, port: 8080}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: all}
spec: {type: NodePort, selector: {app: all}, ports: [{port: 80, targetPort: 8080}]}
YAML
}

# fetch_all POD URL...: prints the URLs that do not return the whole file.
fetch_all() {
    machine_exec m1 shoal exec "$1" -- sh -c 'for url; do
        [ "$(timeout 5 wget -qO- "$url" | wc -c)" = 300000 ] || echo "$url"; done' sh "${@:2}" </dev/null
}

case_machines_on_two_links() {
    local pod name port
    local -a urls=()
    discard_cluster
    machines_make 6
    machines_far m4 m5
    for name in $(machine_names); do # as on production hosts
        machine_exec "$name" sh -c '[ ! -e /proc/sys/net/bridge/bridge-nf-call-iptables ] || echo 0 >/proc/sys/net/bridge/bridge-nf-call-iptables'
    done
    cluster_start "$CLUSTER_SIZE" "${agent_flags[@]}"
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    machine_exec m6 sh -c 'mkdir /tmp/www && head -c 300000 /dev/zero >/tmp/www/big'
    machine_spawn m6 page python3 -m http.server -d /tmp/www 8080
    links_pods | machine_exec m1 shoal apply -f -
    await_ready m1 5
    port=$(service_get m1 all '.spec.ports[0].nodePort')
    mapfile -t urls < <(pods m1 '.items[].status.podIP | "http://\(.):8080/big"')
    for name in $(cluster_names); do urls+=("http://$(machine_address "$name"):$port/big"); done
    urls+=("http://$(service_get m1 all .spec.clusterIP)/big" http://all/big "http://$(machine_address m6):8080/big")
    for pod in $(pods m1 '.items[].metadata.name'); do
        expect_soon_equal 20 "what $pod does not reach" "" eval 'fetch_all "$pod" "${urls[@]}" || echo "exec failed"'
    done
    expect_soon_match 20 "direct routes on one link" "/24 via $(machine_address m2) dev eth0" machine_exec m1 ip route show proto 83
    expect_no_match "and only there" "via $(machine_address m4) dev eth0" "$(machine_exec m1 ip route show proto 83)"
    # If the kernel lacks WireGuard, Shoal reports the consequences.
    expect_equal "plain VXLAN is named" "$(machine_exec m1 ip link | grep -c ' vxshoal0')" \
        "$(machine_exec m3 shoal net check | grep -c 'unencrypted VXLAN')"

    # The router drops the pod traffic between two machines.
    machine_exec m4 nft -f - <<RULES
table ip cut {
    chain input { type filter hook prerouting priority raw; ip saddr $(machine_address m1) udp dport { 7601, 7602 } drop; }
}
RULES
    expect_net_check m2 "m1 +pods +m4 +no response within 1 s.*UDP port 760[12]" "m[235] +pods +m"
    machine_exec m4 nft delete table ip cut

    # The link starts to drop the addresses of pods, as most clouds do, and the nodes change to the tunnel.
    nsenter -t "$(<"$MACHINES_DIR/switch.pid")" -n nft -f - <<'RULES'
table bridge cloud { chain ports { type filter hook forward priority 0; ip saddr != 10.77.0.0/24 drop; }; }
RULES
    expect_soon 30 "no direct route is left" eval '[[ $(machine_exec m1 ip route show proto 83) != *"/24 via 10.77."* ]]'
    pod=$(pods m1 '.items[] | select(.spec.nodeName == "m1") | .metadata.name')
    expect_soon 15 "its pod reaches all others" eval '[[ -z $(fetch_all "$pod" "${urls[@]:0:5}") ]]'
    machine_signal m6 page TERM
}
