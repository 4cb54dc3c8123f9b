#!/bin/sh
# Runs in the virtual machine, which stands for the internet. `server` has a public address. `office` and `desk` are behind
# one NAT router, and `home` is behind another, with the same private address as `office`. The routers choose random
# ports, and drop idle mappings after 30 s. tests/release/nat provides /guide, /opt/ip and /opt/nft.
# shellcheck disable=SC2046 # Two files in /guide are commands.
set -u
# shellcheck source=tests/vm/machines.sh
. /test/machines.sh

fail() {
    say "FAILED: $*"
    top -bn1 | head -n 12
    shoal get pods -o wide
    shoal status
    shoal net check
    for name in server office desk home; do
        echo "--- $name" && tail -n 25 "/run/$name.log"
        at "$name" gossip status | sed '/Protocol/,$d'
        inside "$name" /opt/ip route
    done
    exit 1
}
# at NODE ARGUMENT...: runs a command against that node's agent.
at() { (node=$1 && shift && SHOAL_SERVER=unix:/run/$node/shoal.sock exec shoal "$@"); }

# plug NAME OUTER BRIDGE ADDRESS GATEWAY: connects a machine to a bridge of the machine OUTER.
plug() {
    inside "$2" /opt/ip link add "to-$1" master "$3" up type veth peer name eth0 netns "$(cat "/run/$1.pid")"
    inside "$1" sh -c "/opt/ip address add $4/24 dev eth0 && /opt/ip link set eth0 up && /opt/ip route add default via $5"
}
bridge() { inside "$1" sh -c "/opt/ip link add $2 up type bridge && /opt/ip address add $3/24 dev $2"; }
router() {
    namespace "$1"
    plug "$1" internet access "$2" 198.51.100.1
    bridge "$1" lan 192.168.1.1
    inside "$1" /opt/nft -f - <<'RULES' || fail "the rules of $1"
table ip router {
    chain out { type nat hook postrouting priority 100; oifname "eth0" masquerade fully-random; }
    chain in { type filter hook prerouting priority 0; iifname "eth0" ct state != { established, related } drop; }
}
RULES
    # shellcheck disable=SC2016
    inside "$1" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward
        for kind in udp_timeout udp_timeout_stream tcp_timeout_established; do echo 30 >/proc/sys/net/netfilter/nf_conntrack_$kind; done'
}

echo $$ >/run/internet.pid
echo 1 >/proc/sys/net/ipv4/ip_forward
bridge internet hosting 203.0.113.1
bridge internet access 198.51.100.1
# Only the encrypted protocols cross the internet.
/opt/nft -f - <<'RULES' || fail "the rules of the internet"
table ip internet {
    chain forward {
        type filter hook forward priority 0; policy drop;
        ip daddr 203.0.113.10 meta l4proto { tcp, udp } th dport { 7600, 7602 } accept
        ip saddr 203.0.113.10 meta l4proto { tcp, udp } th sport { 7600, 7602 } accept
    }
}
RULES
router router1 198.51.100.11
router router2 198.51.100.12
for name in server office desk home; do namespace "$name"; done
plug server internet hosting 203.0.113.10 203.0.113.1
plug office router1 lan 192.168.1.10 192.168.1.1
plug desk router1 lan 192.168.1.11 192.168.1.1
plug home router2 lan 192.168.1.10 192.168.1.1

# ---- The guide

# A stand-in for systemd, which runs the command of the installed unit.
cat >/bin/systemctl <<'SH'
#!/bin/sh
runs() { [ -s "/run/$NODE.agent" ] && grep -q . "/proc/$(cat "/run/$NODE.agent")/cmdline" 2>/dev/null; }
case $* in
*is-active*shoal) runs ;;
restart*)
    if runs; then kill "$(cat "/run/$NODE.agent")"; fi
    while runs; do sleep 0.1; done
    . /etc/shoal/agent.conf
    eval "setsid $(sed -n 's/^ExecStart=//p' /etc/systemd/system/shoal.service) </dev/null >>/run/$NODE.log 2>&1 &"
    echo $! >"/run/$NODE.agent"
    ;;
*is-active*) false ;;
esac
SH
chmod +x /bin/systemctl
mkdir -p /run/systemd/system /etc/systemd/system /usr/local/bin /etc/shoal
# on NAME COMMAND...: runs the command on that machine, which has its own /etc/shoal.
on() {
    mkdir -p "/run/etc-$1"
    # shellcheck disable=SC2016
    inside "$1" unshare -m sh -c 'export NODE=$1 && shift && mount --bind "/run/etc-$NODE" /etc/shoal && exec "$@"' - "$@"
}
# installs NAME COMMAND...: the added options keep the nodes apart, which share a file system.
installs() {
    on "$@" --name "$1" --data-dir "/var/lib/$1" --run-dir "/run/$1" --cgroup-parent "shoal-$1" || fail "$*"
}

cd /run || exit
ln -s /bin/shoal shoal
export SHOAL_SERVER=unix:/run/server/shoal.sock
installs server $(cat /guide/create)
soon 60 "the server responds" shoal status
(umask 077 && shoal token --data-dir /var/lib/server >/run/token)
for name in office home; do installs "$name" $(cat /guide/join); done
soon 120 "three nodes" members_are 3
installs desk ./shoal install --join 192.168.1.10 --token-file token
soon 120 "a fourth joins through its neighbor" members_are 4
[ "$(cat office.log desk.log home.log | grep -c 'joining as a node behind NAT')" = 3 ] || fail "a node does not know of its NAT"

soon 120 "every path passes the check" shoal net check
at home image load /images/busybox-1.tar >/dev/null 2>&1 || fail "image load" # The other nodes fetch it from there.
shoal apply -f /guide/model.yaml || fail "apply"
# pod NAME NODE [FIELDS] [CONTAINER_FIELDS]
pod() {
    echo "{apiVersion: v1, kind: Pod, metadata: {name: $1, labels: {app: $1}}, spec: {nodeSelector: {kubernetes.io/hostname: $2}, ${3:-} containers: [{name: main,
        image: 'shoal.example/busybox:1', ${4:-} command: [sh, -c,
        'echo started; mkdir /www; head -c 100000 /dev/zero >/www/health; exec httpd -f -p 8080 -h /www']}]}}" >pod.yaml
    soon 60 "pod $1 is accepted" shoal apply -f pod.yaml
}
for name in server desk home; do pod "$name" "$name"; done
soon 180 "all nodes have the image" pods_are_ready 4
pod host office 'hostNetwork: true,'
soon 60 "a pod runs on the host network" pods_are_ready 5

request="timeout 5 wget -qO- http://\$0:\$1/health | wc -c"
# calls POD HOST PORT: the pod gets the whole file. The command goes to the pod's own node.
calls() { [ "$(at "$1" exec "$1" -- sh -c "$request" "$2" "$3")" = 100000 ]; }
# serves MACHINE HOST PORT
serves() { [ "$(inside "$1" sh -c "$request" "$2" "$3")" = 100000 ]; }
model_works() { serves internet 203.0.113.10 80 && calls home model 80; }
soon 30 "the model is served through the Ingress" serves internet 203.0.113.10 80
soon 30 "a pod at the other site calls it" calls home model 80

# ---- A full member

for from in server desk home; do
    for address in $(field pods '{.items[*].status.podIP}'); do
        soon 20 "$from reaches $address" calls "$from" "$address" 8080
    done
done
for from in server office desk home; do
    for to in server desk home; do
        [ "$(at "$from" logs "$to")" = started ] || fail "$from gets no logs from $to"
        [ "$(at "$from" exec "$to" -- hostname)" = "$to" ] || fail "$from cannot exec on $to"
    done
done
say "ok: logs and exec between all nodes"
shoal expose deployment/model --name outside --port 80 --target-port 8080 --type NodePort || fail "expose"
soon 20 "a node port leads to the other site" serves router2 192.168.1.10 "$(field service/outside '{.spec.ports[0].nodePort}')"

echo '{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: {shoal.dev/replicas: "3",
    shoal.dev/replication-interval: 5m}}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}}' | shoal apply -f -
pod writer office 'volumes: [{name: data, persistentVolumeClaim: {claimName: data}}],' 'volumeMounts: [{name: data, mountPath: /www}],'
has_replicas() { [ "$(shoal volume list | grep -oE '(server|desk|home):[0-9]' | wc -l)" = 3 ]; }
soon 120 "a volume has replicas on all other nodes" has_replicas
soon 60 "its pod is deleted" shoal delete pod writer --now --ignore-not-found
soon 60 "the volume is deleted" shoal delete pvc data --ignore-not-found --yes

echo '{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: model}, spec: {podSelector: {matchLabels: {app: model}},
    ingress: [{from: [{podSelector: {matchLabels: {app: server}}}]}]}}' | shoal apply -f -
is_blocked() { ! calls "$@"; }
soon 30 "a NetworkPolicy blocks a relayed pod" is_blocked home model 80
calls server model 80 || fail "the policy blocks the wrong pod"
shoal label pod home app=server --overwrite
soon 30 "and admits it by its label" calls home model 80
soon 60 "the policy is deleted" shoal delete networkpolicy model --ignore-not-found
gateway=$(field pod/host '{.status.podIP}')
at home exec home -- timeout 3 nc "$gateway" 7600 -e true && fail "a pod reaches the agent of another node"

forwarded() { inside server grep '^Ip: [0-9]' /proc/net/snmp | cut -d' ' -f7; }
before=$(forwarded)
for _ in 1 2 3 4 5; do calls desk "$gateway" 8080 || fail "desk does not reach office"; done
[ $(($(forwarded) - before)) -lt 100 ] || fail "traffic within a site passes through the server"

# ---- Time passes

sleep "$1"
model_works || fail "the model does not respond after $1 idle seconds"
say "ok: the model responds after $1 idle seconds"
for number in 1 2; do
    inside "router$number" sh -c "/opt/ip address flush dev eth0 && /opt/ip address add 198.51.100.2$number/24 dev eth0 &&
        /opt/ip route add default via 198.51.100.1"
    say "router$number has a new address"
    soon 30 "the model responds" model_works
done
soon 30 "logs from the other site" at home logs desk
model=$(shoal get pods -l app=model -o 'jsonpath={.items[0].status.podIP}')
# During the restarts, the host of `home` calls a pod through the relay.
(while :; do serves home "$model" 8080 && echo ok || echo lost; sleep 0.3; done >calls) &
caller=$!
for name in office home server; do
    on "$name" systemctl restart shoal
    soon 60 "$name is back" at "$name" logs desk
    soon 30 "the model responds" model_works
done
kill "$caller"
[ "$(sort -u calls)" = ok ] || fail "restarts have interrupted relayed traffic: $(sort calls | uniq -c)"
soon 60 "every path passes the check" shoal net check
soon 60 "the status has no problem" shoal status --check
[ "$(shoal get pods --no-headers | awk '$4 != 0' | wc -l)" = 0 ] || fail "a pod has restarted"
shoal status
at home gossip status | sed '/Protocol/,$d'
say "all is well"
