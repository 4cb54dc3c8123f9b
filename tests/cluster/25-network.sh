# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2030,SC2031 # Conditions are passed to expect_soon as strings.
# Traffic between pods and the outside world. m6 runs no agent.

# serve_world: starts a web server on m6, and on each machine a loopback resolver (like systemd-resolved) that resolves
# every name to m6. end_world stops them.
serve_world() {
    local name
    machine_spawn m6 page python3 -c '
import http.server
class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200); self.end_headers()
        self.wfile.write(("seen " + self.client_address[0] + "\n").encode())
http.server.HTTPServer(("", 8080), Page).serve_forever()'
    for name in $(cluster_names); do
        machine_spawn "$name" names python3 -c '
import socket
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("127.0.0.53", 53))
while True:
    query, client = server.recvfrom(512)
    question = query[12:query.index(0, 12) + 5]
    answer = b"\xc0\x0c\0\1\0\1\0\0\0\5\0\4" + socket.inet_aton("10.77.0.16") if question[-4:-2] == b"\0\1" else b""
    server.sendto(query[:2] + b"\x85\x80\0\1" + (b"\0\1" if answer else b"\0\0") + b"\0\0\0\0" + question + answer, client)'
        machine_exec "$name" sh -c 'echo "nameserver 127.0.0.53" >/etc/resolv.conf'
    done
}
end_world() {
    local name
    machine_signal m6 page TERM
    for name in $(cluster_names); do
        machine_signal "$name" names TERM
        machine_exec "$name" rm /etc/resolv.conf
    done
}

case_pods_reach_the_world_and_publish_ports() {
    local node
    given_cluster
    serve_world
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: traveller}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [/bin/sh, -c, 'for host in 10.77.0.16 shop.example; do until wget -qO- http://$host:8080/; do sleep 0.2; done; done; mkdir /www; echo inside >/www/index.html; exec httpd -f -p 80 -h /www']
      ports: [{containerPort: 80, hostPort: 8088}]
YAML
    await_ready m1 1
    node=$(pods m1 '.items[0].spec.nodeName')
    expect_soon 10 "the pod has both pages, sent to its machine" \
        eval '[[ $(machine_exec m2 shoal logs traveller | grep -cx "seen $(machine_address "$node")") == 2 ]]'
    expect_match "the DNS server sees no files of the node" '^$' \
        "$(machine_exec "$node" sh -c 'ls "$(dirname "$(grep -lx shoal-edge /proc/[0-9]*/comm | sed -n 1p)")/root" | xargs')"
    expect_soon 5 "m6 reaches the published port" eval '[[ $(machine_exec m6 curl -sS -m 2 "http://$(machine_address "$node"):8088/" </dev/null) == inside ]]'
    # The agent restores the network configuration after someone deletes it.
    machine_exec "$node" sh -c 'ip link delete shoal0 && nft flush ruleset'
    expect_soon 5 "m6 reaches the port again" eval '[[ $(machine_exec m6 curl -sS -m 2 "http://$(machine_address "$node"):8088/" </dev/null) == inside ]]'
    machine_exec m1 shoal delete pod traveller
    end_world
    then_clean
}

# readdress_m5 NEW OLD: removes the old address before it adds the new one, as DHCP does.
readdress_m5() {
    machine_exec m5 sh -c "ip address del $2/24 dev eth0; sleep 0.5; ip address add $1/24 dev eth0; ip route replace default via 10.77.0.1"
}

case_another_address_of_a_machine_is_told_at_once() {
    local new=10.77.0.105 old
    given_cluster
    old=$(machine_address m5)
    readdress_m5 "$new" "$old"
    expect_soon 10 "m1 knows the new address" \
        eval '[[ $(machine_exec m1 shoal gossip status -o json | jq -r ".members[] | select(.name == \"m5\") | .address, .state" | xargs) == "$new:7600 alive" ]]'
    expect_match "m5 asked through m1" 'm5' "$(machine_exec m5 shoal status)"
    readdress_m5 "$old" "$new"
    expect_soon 10 "m1 knows the old address again" \
        eval '[[ $(machine_exec m1 shoal gossip status -o json | jq -r ".members[] | select(.name == \"m5\") | .address, .state" | xargs) == "$old:7600 alive" ]]'
    expect_no_match "m5 was never taken for dead" 'alive -> dead|suspect -> dead' "$(grep "$(machine_exec m5 shoal gossip status -o json | jq -r '.members[] | select(.name == "m5") | .id')" "$(machine_log m1)")"
    then_clean
}
