# shellcheck shell=bash
# shellcheck disable=SC2016 # Some commands are evaluated later, or on a machine.
# `shoal local` runs a cluster inside the machine m1, for the user alice. m2 is a neighbor with a registry.
source "$SHOAL_ROOT/scripts/lib/registry.sh"
source "$SHOAL_ROOT/tests/lib/traces.sh"

_alice() { machine_exec m1 setpriv --reuid 1000 --regid 1000 --clear-groups env HOME=/tmp/alice "$@"; }
_sudo_local() { machine_exec m1 env SUDO_UID=1000 SUDO_GID=1000 shoal local "$@" </dev/null; }
_local_page() { _alice curl -sSf -m 3 http://localhost:8080/; }
_local_memory_mib() { _alice shoal get nodes -o json | jq -r '.items[].status.allocatable.memory' | numfmt --from auto --to-unit Mi | jq -s add; }
_local_traces() {
    network_of m1
    machine_exec m1 sh -c 'cat /proc/self/mounts; find /sys/fs/cgroup -type d; find /run /etc /var/lib /var/log' | sort
}

# Only a resolver on m1's loopback address knows the registry, as with systemd-resolved.
_given_a_workstation() {
    discard_cluster
    machines_make 2
    registry_start m2
    cp -- "$SHOAL_CACHE/images/busybox-1.tar" "$MACHINES_DIR/shared/"
    registry_push m2 "docker-archive:$MACHINES_DIR/shared/busybox-1.tar" busybox:1
    machine_exec m1 sh -e <<SCRIPT
sed -i /registry.lan/d /etc/hosts
echo 'nameserver 127.0.0.53' >/run/stub-resolv.conf
ln -s ../run/stub-resolv.conf /etc/resolv.conf
mount --bind /var/lib/shoal /var/lib
mkdir -p /etc/cdi /tmp/alice/.kube
echo '{"cdiVersion": "0.6.0", "kind": "example.com/gpu", "devices": [{"name": "0", "containerEdits": {"env": ["GPU=0"]}}]}' >/etc/cdi/gpu.json
echo 'alice:x:1000:1000::/tmp/alice:/bin/sh' >>/etc/passwd
echo '{"current-context": "work", "contexts": [{"name": "work"}]}' >/tmp/alice/.kube/config
chown -R 1000:1000 /tmp/alice
SCRIPT
    machine_spawn m1 dns python3 -c 'import socket, sys
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("127.0.0.53", 53))
while True:
    query, client = server.recvfrom(512)
    question = query[12:query.index(0, 12) + 5]
    count = int(question[-3] == 1)  # Type A.
    record = bytes.fromhex("c00c 0001 0001 00000001 0004") + socket.inet_aton(sys.argv[1])
    server.sendto(query[:2] + bytes.fromhex(f"8180 0001 {count:04} 0000 0000") + question + record * count, client)' "$(machine_address m2)"
    await 10 network_is_settled m1
}

_deploy_locally() {
    _alice shoal apply --wait --timeout 40s -f - <<YAML
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: site}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: site}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: site}}
  template:
    metadata: {labels: {app: site}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node-2}
      terminationGracePeriodSeconds: 1
      volumes: [{name: site, persistentVolumeClaim: {claimName: site}}]
      containers:
      - name: web
        image: $REGISTRY_HOST/busybox:1
        command: [sh, -c, 'printf x >>/site/index.html; exec httpd -f -p 8080 -h /site']
        ports: [{name: http, containerPort: 8080}]
        volumeMounts: [{name: site, mountPath: /site}]
$(sed -n '/^---/,$p' "$SHOAL_ROOT/examples/site.yaml")
YAML
}

case_a_local_cluster_serves_its_user_and_leaves_no_trace() {
    local before memory_mib url
    _given_a_workstation
    before=$(_local_traces)
    _alice ln -s /etc/cdi/gpu.json /tmp/alice/link
    expect_fail 1 machine_exec m1 env SUDO_UID=1000 SUDO_GID=1000 KUBECONFIG=/tmp/alice/link shoal local up --nodes 1
    expect_match "a kubeconfig that only root may write" "Permission denied" "$output"
    machine_exec m1 mount --mkdir -t tmpfs -o nr_inodes=8 full /var/lib/shoal-local # Enough for the log, but not for the data.
    expect_fail 1 _sudo_local up --nodes 1
    expect_match "an agent that cannot start" "No space left.*node-1 did not become Ready" "$output"
    machine_exec m1 sh -c 'umount /var/lib/shoal-local && rmdir /var/lib/shoal-local'
    diff <(say "$before") <(_local_traces)

    _sudo_local up --nodes 2
    expect_equal "the kubeconfig" "1000 600" "$(_alice stat -c '%u %a' /tmp/alice/.kube/config)"
    expect_match "the login link" "https://localhost:6443/dashboard/#login=" "$(_alice shoal dashboard)"
    expect_fail 1 _alice python3 -c 'import socket; socket.create_server(("::1", 6443), family=socket.AF_INET6)'
    expect_fail 1 _sudo_local up --http-port 6443
    _deploy_locally || fail "$(_alice shoal describe pods)"
    expect_soon_equal 20 "the page, which counts the container's starts" x _local_page
    _alice curl -sSf -m 10 http://10.213.0.12/
    machine_exec m2 ip route add 10.213.0.0/16 via "$(machine_address m1)"
    for url in http://m1:8080 https://m1:6443 http://10.213.0.12; do
        ! machine_exec m2 curl -sk -m 1 "$url" || fail "a neighbor reaches $url"
    done

    memory_mib=$(_local_memory_mib)
    _sudo_local add
    expect_soon 10 "a new node adds no memory" eval '(($(_local_memory_mib) <= 1 + '"$memory_mib))"
    expect_equal "the GPUs" 1 "$(_alice shoal get nodes -o 'jsonpath={.items[*].status.allocatable.example\.com/gpu}')"
    _sudo_local power-off node-1
    expect_match "status" "node-1 +off.*node-3 +on" "$(_alice shoal local status)"
    expect_soon_equal 20 "the page without node-1" x _local_page
    _sudo_local power-on node-1

    _sudo_local stop
    expect_fail 1 _sudo_local down
    expect_match "down, without --yes" "volumes.*not confirmed" "$output"
    _sudo_local up
    expect_soon_match 60 "the page after a restart" '^xx+$' _local_page

    machine_exec m1 sh -c 'kill -9 $(pgrep -x "shoal-(node-2|forwarder)"); timeout -s KILL 0.2 env SUDO_UID=1000 SUDO_GID=1000 shoal local up' || true
    _sudo_local down --yes
    diff <(say "$before") <(_local_traces)
    expect_equal "processes" "" "$(shoal_processes m1)"
    expect_match "the kubeconfig" "name: work" "$(_alice cat /tmp/alice/.kube/config)"
    expect_match "the next command" "there is no current context" "$(_alice shoal get nodes 2>&1 || true)"
    expect_no_match "the kubeconfig" shoal "$(_alice cat /tmp/alice/.kube/config)"
}

# _local_fetch SERVICE URL: requests a URL from a service of the project.
_local_fetch() { _alice shoal exec "deployment/$1" -- timeout 3 wget -q -O - "$2" </dev/null; }

case_a_local_cluster_is_part_of_its_machine() {
    local gateway shared url
    _given_a_workstation
    shared=$MACHINES_DIR/shared
    machine_spawn m1 public python3 -m http.server --directory /etc 7001
    machine_spawn m1 private python3 -m http.server --directory /etc --bind 127.0.0.1 7002
    machine_spawn m1 mirror python3 -u -m http.server --bind 127.0.0.1 7000
    machine_spawn m1 proxy python3 -u -m http.server --bind ::1 3128
    machine_spawn m2 segments python3 -c 'import socket
server = socket.create_server(("", 7003))
while True:
    client = server.accept()[0]
    client.recv(4096)
    client.sendall(b"HTTP/1.0 200 OK\r\n\r\n%d" % client.getsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG))
    client.close()'
    machine_exec m1 env SUDO_UID=1000 SUDO_GID=1000 HTTPS_PROXY=http://user:secret@localhost:3128 shoal local up --nodes 1 </dev/null
    _alice shoal image load - <"$shared/busybox-1.tar"
    cat >"$shared/compose.yaml" <<'YAML'
name: chat
services:
  model: {image: 'shoal.example/busybox:1', command: httpd -f -p 80 -h /etc, init: true, ports: ['7000:80'], x-shoal: {ingress: {host: chat.localhost}}}
  native: {image: 'shoal.example/busybox:1', command: httpd -f -p 7004 -h /etc, init: true, network_mode: host}
  ui: {image: 'shoal.example/busybox:1', command: sleep 1000, init: true, extra_hosts: ['host.docker.internal:host-gateway']}
YAML
    expect_match "the URL" 'model +http://chat.localhost:8080' "$(_alice shoal up -n default -f "$shared/compose.yaml")"
    gateway=$(_alice shoal exec deployment/ui -- awk '/host.docker.internal/ { print $1 }' /etc/hosts </dev/null)
    expect_match "a published port" '^model' "$(_local_fetch ui "http://$gateway:7000/hostname")"
    expect_soon 10 "a service on the node's network" _local_fetch ui "http://$gateway:7004/passwd"
    expect_match "a program of the machine" alice "$(_local_fetch ui "http://$gateway:7001/passwd")"
    _alice shoal exec deployment/ui -- nslookup model.default.svc.cluster.local </dev/null

    # The registry is configured late, and has the port of a Service.
    machine_exec m1 tee /etc/shoal/registries.yaml <<<"mirrors: {mirrored.example: {endpoint: ['http://localhost:7000']}}"
    _alice shoal create deployment mirrored --image mirrored.example/app:1
    expect_soon 40 "the registry is asked" grep -q /v2/ "$(machine_log m1 mirror)"
    expect_soon 20 "the proxy is asked" grep -q 'CONNECT mirrored.example' "$(machine_log m1 proxy)"
    for url in {"$gateway",10.213.0.1,10.213.0.11}:{7002,3128,7654}; do
        expect_fail 1 _local_fetch ui "http://$url/"
        expect_match "a pod's connection to $url" refused "$output"
    done
    _alice shoal create deployment prying --image localhost:7002/app:1
    expect_soon_match 20 "an image on another port" 'not listed in registries.yaml' _alice shoal status

    machine_exec m1 ip route add "$(machine_address m2)" dev eth0 mtu 1380
    (($(_local_fetch ui "http://$(machine_address m2):7003/") <= 1340)) || fail "the segments do not fit the machine's route"

    # As with wg-quick, the VPN's rule precedes all that exist.
    machine_exec m1 sh -ec 'ip link add vpn0 type veth peer name vpn1; ip link set vpn0 up; ip link set vpn1 up
        ip route add 10.128.0.0/9 dev vpn0 table 51820; ip rule add priority 0 table 51820'
    _alice curl -sSf -m 5 -H 'Host: chat.localhost' http://localhost:8080/hostname
    _local_fetch ui "http://$(machine_address m2):7003/"
    _sudo_local stop
    machine_exec m1 ip route add 10.213.0.0/24 dev vpn0
    expect_fail 1 _sudo_local up
    expect_match "a network with the nodes' addresses" 'another network now uses' "$output"
    machine_exec m1 ip route del 10.213.0.0/24 dev vpn0
    expect_match "a wider network" 'warning: .*10.128.0.0/9.*node-1 +on' "$(_sudo_local up 2>&1)"
    _alice shoal get nodes
    _sudo_local down --yes
    expect_equal "processes" "" "$(shoal_processes m1)"
    expect_no_match "the routes" '10\.213\.' "$(machine_exec m1 ip route show table all)"
}

case_a_local_cluster_publishes_ports_on_localhost() {
    local file
    _given_a_workstation
    file=$MACHINES_DIR/shared/compose.yaml
    machine_spawn m1 own python3 -m http.server --directory /etc --bind 127.0.0.1 7002
    _sudo_local up --nodes 2
    _alice shoal image load - <"$MACHINES_DIR/shared/busybox-1.tar"
    cat >"$file" <<'YAML'
name: shop
x-server: &server {image: 'shoal.example/busybox:1', command: httpd -f -p 80 -h /etc, init: true,
  deploy: {placement: {constraints: [node.hostname == node-2]}}}
services:
  web: {<<: *server, ports: ['800:80', '8080:80', '7002:80']}
  db: {<<: *server, ports: ['127.0.0.1:7001:80']}
  echo: {<<: *server, command: 'socat UDP-RECVFROM:7,fork PIPE', ports: ['800:7/udp'],
    volumes: ['/usr:/usr:ro', '/usr/lib:/lib:ro', '${LOADER}:/lib64:ro']}
YAML
    echo "LOADER=$(realpath -qe /usr/lib64 || echo /usr/lib)" >"${file%/*}/.env"
    output=$(_alice shoal up -n default -f "$file")
    expect_match "the URL for UDP" 'udp://localhost:800' "$output"
    expect_match "the URLs" 'http://localhost:800.*http://10.213.0.1.:7002' "$output"
    expect_match "the notes" '8080 of localhost no longer leads to Ingresses.*7002 of localhost is in use' "$output"
    _name_at() { _alice curl -sS -m 3 "http://localhost:$1/hostname"; }
    expect_equal "the ports" 'web web db' "$(for port in 800 8080 7001; do _name_at $port; done | xargs)"
    expect_match "the machine's own program" alice "$(_alice curl -sS -m 3 http://localhost:7002/passwd)"
    expect_soon_equal 10 "a UDP port" ping _alice sh -c 'echo ping | socat -t 1 - UDP:127.0.0.1:800'
    ! machine_exec m2 curl -s -m 1 http://m1:800/ || fail "a neighbor reaches the port"
    _sudo_local power-off node-1
    expect_equal "without a node" 'web web web web' "$(for _ in 1 2 3 4; do _name_at 800; done | xargs)"
    _sudo_local up
    _alice shoal down -n default -f "$file"
    expect_soon_equal 10 "the ports after down" "" machine_exec m1 ss -Hltun '( sport = 800 or sport = 7001 )'
    _sudo_local down --yes
    expect_equal "processes" "" "$(shoal_processes m1)"
}

case_a_project_does_not_follow_the_current_context_unasked() {
    _given_a_workstation
    machine_agent_start m2
    cluster_await_agent m2
    _shop() { _alice env -C /tmp/alice/shop shoal "$@" </dev/null; }
    _load() { _alice shoal image load - <"$MACHINES_DIR/shared/busybox-1.tar"; }
    _alice sh -c 'mkdir ~/shop && cat >~/shop/compose.yaml' <<<"services: {db: {image: 'shoal.example/busybox:1', command: sleep 1000, init: true}}"
    machine_exec m2 shoal kubeconfig | _alice shoal kubeconfig merge --name team -
    _load
    _sudo_local up --nodes 1
    _load
    expect_match "the first line" '^Cluster: shoal-local ' "$(_shop up --wait=false 2>&1)"
    _sudo_local down --yes
    expect_fail 1 _shop up
    expect_match "after local down" 'no current context' "$output"

    _shop context use team
    expect_fail 1 _shop up --yes
    expect_match "another cluster" 'deployed to shoal-local.*add --context team' "$output"
    expect_equal "the team's workloads" "" "$(machine_exec m2 shoal get deployments -o name)"
    _shop up --wait=false --context team
    _shop stop

    _sudo_local up --nodes 1
    _load
    _shop up --wait=false
    _sudo_local down --yes
    expect_equal "the team's workloads" deployment.apps/db "$(machine_exec m2 shoal get deployments -o name)"
}
