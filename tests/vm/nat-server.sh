#!/bin/sh
# Runs in the virtual machine. `server` is a cloud machine whose public address is on none of its interfaces, and `office` is
# behind NAT. The server is installed wrongly, corrected, lost and replaced. tests/release/nat provides /opt/ip and /opt/nft.
set -u
# shellcheck source=tests/vm/machines.sh
. /test/machines.sh

fail() {
    say "FAILED: $*"
    shoal status
    tail -n 25 /run/*.log
    exit 1
}
# site NAME ROUTER PUBLIC_ADDRESS PREFIX [RULES]: connects the machine PREFIX.10 to the internet through a router.
site() {
    namespace "$1"
    namespace "$2"
    /opt/ip link add "to-$2" master wan up type veth peer name eth0 netns "$(cat "/run/$2.pid")"
    inside "$2" sh -c "/opt/ip address add $3/24 dev eth0 && /opt/ip link set eth0 up && echo 1 >/proc/sys/net/ipv4/ip_forward &&
        /opt/ip link add lan up type veth peer name eth0 netns $(cat "/run/$1.pid") && /opt/ip address add $4.1/24 dev lan"
    inside "$1" sh -c "/opt/ip address add $4.10/24 dev eth0 && /opt/ip link set eth0 up && /opt/ip route add default via $4.1"
    echo "table ip router { chain out { type nat hook postrouting priority 100; oifname eth0 masquerade; }; ${5:-} }" |
        inside "$2" /opt/nft -f - || fail "the rules of $2"
}
stop() {
    kill "$(cat "/run/$1.agent")"
    wait "$(cat "/run/$1.agent")"
}

public=203.0.113.21
forward="chain in { type nat hook prerouting priority -100; ip daddr $public dnat to 10.0.0.10; };"
/opt/ip link add wan up type bridge
site server cloud "$public" 10.0.0 "$forward"
site office router 203.0.113.99 192.168.1
export SHOAL_SERVER=unix:/run/server/shoal.sock

agent server
soon 60 "the server responds" shoal status
(umask 077 && shoal token --data-dir /var/lib/server >/run/token)
agent office --join "$public" --token-file /run/token
soon 60 "the join names the remedy" grep -e "agent with --advertise $public" /run/office.log
wait "$(cat /run/office.agent)" && fail "the join has succeeded"

stop server
agent server --advertise "$public"
agent office --join "$public" --token-file /run/token
soon 90 "two nodes" members_are 2
soon 90 "every path passes the check" shoal net check

# The new machine has the old one's address, and can connect to no member.
kill -9 "$(cat /run/server.agent)"
/opt/ip link delete to-cloud
site second cloud2 "$public" 10.0.0 "$forward"
inside router /opt/ip neigh flush all
export SHOAL_SERVER=unix:/run/office/shoal.sock
agent second --advertise "$public" --join "$public" --token-file /run/token
has_joined() { shoal get nodes --no-headers | grep -q '^second '; }
soon 90 "a new server joins" has_joined
shoal node remove server --node-is-off || fail "node remove"
soon 90 "both nodes are Ready" members_are 2
soon 90 "every path passes the check again" shoal net check
soon 60 "the new server accepts a write" shoal --server unix:/run/second/shoal.sock create configmap after
say "passed"
