#!/bin/sh
# Runs in the virtual machine, whose kernel has WireGuard. Five agents, each in a network namespace, are on two links
# that a router connects: a, b and c on one, and d and e on the other. /opt/ip is from iproute2.
# The kernel is booted with ipv6.disable=1.
set -u
# shellcheck source=tests/vm/machines.sh
. /test/machines.sh

fail() {
    say "FAILED: $*"
    shoal get pods -o wide
    shoal net check
    for name in a b c d e; do echo "--- $name" && tail -n 12 "/run/$name.log"; done
    exit 1
}

# machine NAME LINK: creates an interface on that link, with the router as its default gateway.
machine() {
    number=$((number + 1))
    namespace "$1"
    /opt/ip link add "port-$1" type veth peer name eth0 netns "$(cat "/run/$1.pid")"
    /opt/ip link set "port-$1" master "link$2" up
    inside "$1" /opt/ip address add "10.$2.0.1$number/24" dev eth0
    inside "$1" /opt/ip link set eth0 up
    inside "$1" /opt/ip route add default via "10.$2.0.1"
    echo "10.$2.0.1$number" >"/run/$1.address"
}

[ ! -e /proc/sys/net/ipv6 ] || fail "the kernel has IPv6"
number=0
for link in 1 2; do
    /opt/ip link add "link$link" type bridge
    /opt/ip address add "10.$link.0.1/24" dev "link$link"
    /opt/ip link set "link$link" up
done
echo 1 >/proc/sys/net/ipv4/ip_forward
for name in a b c; do machine "$name" 1; done
for name in d e; do machine "$name" 2; done
mkdir -p /run/www && head -c 100000 /dev/zero >/run/www/big
httpd -p 8080 -h /run/www # a server outside the cluster

export SHOAL_SERVER=unix:/run/a/shoal.sock
agent a
soon 60 "the first agent answers" shoal status
shoal token --data-dir /var/lib/a >/run/token
chmod 600 /run/token
for name in b c d e; do agent "$name" --join "$(cat /run/a.address)" --token-file /run/token; done
soon 120 "five members" members_are 5
shoal image load /images/busybox-1.tar || fail "image load"
cat >/run/pods.yaml <<'YAML'
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: all}
spec:
  selector: {matchLabels: {app: all}}
  template:
    metadata: {labels: {app: all}}
    spec:
      containers:
      - name: main
        image: shoal.example/busybox:1
        command: [/bin/sh, -c, 'mkdir /www; head -c 100000 /dev/zero >/www/big; exec httpd -f -p 8080 -h /www']
---
apiVersion: v1
kind: Service
metadata: {name: all}
spec: {type: NodePort, selector: {app: all}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: all}
spec: {defaultBackend: {service: {name: all, port: {number: 80}}}}
YAML
shoal apply -f /run/pods.yaml || fail "apply"
soon 180 "a pod on each machine" pods_are_ready 5

port=$(field service/all '{.spec.ports[0].nodePort}')
places="$(field service/all '{.spec.clusterIP}'):80 all:80 10.1.0.1:8080"
for address in $(field pods '{.items[*].status.podIP}'); do places="$places $address:8080"; done
for name in a b c d e; do places="$places $(cat "/run/$name.address"):$port"; done
for pod in $(field pods '{.items[*].metadata.name}'); do
    # shellcheck disable=SC2016,SC2086 # The pod's shell expands the variables, and word splitting is intended.
    lost=$(shoal exec "$pod" -- sh -c 'for place; do
        timeout 20 wget -qO /big "http://$place/big" && cmp -s /big /www/big || echo "$place"
    done' sh $places) ||
        fail "exec in $pod"
    [ -z "$lost" ] || fail "$pod does not reach $lost"
    say "ok: $pod reaches all pods, machines, the Service, its name and the outside"
done

soon 60 "the Ingress serves" wget -qO /dev/null "http://$(cat /run/d.address)/big"
soon 20 "the API port is open" nc -w 5 "$(cat /run/d.address)" 6443 -e true
inside a shoal doctor | grep -q "UDP 7600 is in use" || fail "doctor does not see the agent's port"

# Pod traffic is encrypted between the links, and routed directly within a link.
tunnels=$(inside a /opt/ip -d link show type wireguard)
[ -n "$tunnels" ] || fail "there is no WireGuard device"
inside a /opt/ip route show proto 83 | grep -q "/24 via $(cat /run/b.address) dev eth0" || fail "no direct route to b"
inside a /opt/ip route show proto 83 | grep "via $(cat /run/d.address) dev eth0" && fail "a direct route to d"
grep -e "do not work" -e PodNetworkFailure /run/*.log && fail "an agent says so"
say "all is well"
