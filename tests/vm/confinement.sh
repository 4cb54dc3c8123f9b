#!/bin/sh
# Runs in the virtual machine of tests/release/confinement. The argument is 1 if the kernel has AppArmor.
# shellcheck disable=SC2016 # The pods expand their scripts.
set -u

say() { echo "[$(cut -d' ' -f1 /proc/uptime)] $*"; }
fail() {
    say "FAILED: $*"
    shoal describe pods
    tail -n 40 /run/agent.log
    exit 1
}
# soon WHAT PATTERN COMMAND...
soon() {
    what=$1 pattern=$2
    shift 2
    until=$(($(cut -d. -f1 /proc/uptime) + 90))
    until seen=$("$@" 2>&1 | tr '\n' ' ') && echo "$seen" | grep -qE "$pattern"; do
        [ "$(cut -d. -f1 /proc/uptime)" -lt "$until" ] || fail "$what: $seen"
        sleep 1
    done
    say "ok: $what"
}
# start NAME SCRIPT POD_FIELDS CONTAINER_FIELDS [ANNOTATION]
start() {
    shoal apply -f - <<YAML || fail "apply $1"
{apiVersion: v1, kind: Pod, metadata: {name: $1, annotations: {${5:-}}},
 spec: {terminationGracePeriodSeconds: 0, $3
        containers: [{name: main, image: shoal.example/busybox:1, command: [sh, -c, '$2; exec sleep 3600'], $4}]}}
YAML
}
resize() {
    curl -sSf -o /dev/null --unix-socket /run/shoal/shoal.sock -X PATCH -H 'Content-Type: application/strategic-merge-patch+json' \
        http://shoal/api/v1/namespaces/default/pods/sized/resize \
        -d "{\"spec\": {\"containers\": [{\"name\": \"main\", \"resources\": {\"requests\": $1, \"limits\": $1}}]}}" || fail "resize"
}
limits() { shoal exec "$1" -- cat /sys/fs/cgroup/cpu.max /sys/fs/cgroup/memory.max; }
status() { shoal get pod "$1" -o 'jsonpath={.status}'; }
local_profile() { echo "securityContext: {appArmorProfile: {type: Localhost, localhostProfile: $1}}"; }

mount -t securityfs securityfs /sys/kernel/security
shoal agent --name vm >/run/agent.log 2>&1 &
soon "the node has its features" '"supplementalGroupsPolicy": *true' shoal get node vm -o json
shoal image load /images/busybox-1.tar || fail "image load"
profile='cat /proc/self/attr/current'
start default "$profile; mount -t tmpfs a /tmp || echo denied" 'securityContext: {appArmorProfile: {type: RuntimeDefault}},' \
    'securityContext: {capabilities: {add: [SYS_ADMIN]}, seccompProfile: {type: Unconfined}}'
start free "echo started; $profile" '' 'securityContext: {appArmorProfile: {type: Unconfined}}'
if [ "$1" = 0 ]; then
    soon "a pod that asks for a profile does not start" 'Cannot enforce AppArmor' status default
    soon "an unconfined pod starts" '^started' shoal logs free
    say "all is well"
    exit
fi

echo 'profile own flags=(attach_disconnected) { file, signal, deny /tmp/** w, }' | apparmor_parser -Kr || fail "apparmor_parser"
start own "$profile; touch /tmp/a || echo denied" '' "$(local_profile own)"
start old "$profile" '' '' 'container.apparmor.security.beta.kubernetes.io/main: localhost/own'
start missing true '' "$(local_profile missing)"
soon "the default profile applies" '^shoal-default \(enforce\) .*denied $' shoal logs default
soon "an unconfined pod has none" '^started unconfined' shoal logs free
soon "a profile of the host applies" '^own \(enforce\) .*denied $' shoal logs own
soon "it applies to a command in the pod" '^own \(enforce\)' shoal exec own -- cat /proc/self/attr/current
soon "the annotation selects a profile" '^own \(enforce\)' shoal logs old
soon "a pod with an unknown profile does not start" 'is not loaded on the node' status missing
shoal delete pod default free own old missing

mkdir -p /var/lib/tree/early /var/lib/tree/late
mount --make-shared /var/lib
mount -t tmpfs early /var/lib/tree/early
start tree 'touch /tree/early/a' 'volumes: [{name: a, hostPath: {path: /var/lib/tree}}],' \
    'volumeMounts: [{name: a, mountPath: /tree, readOnly: true, recursiveReadOnly: Enabled}]'
start whole true 'resources: {limits: {cpu: 300m, memory: 48Mi}},' ''
start sized 'dd if=/dev/zero of=/dev/shm/a bs=1M count=20' '' 'resources: {limits: {cpu: 200m, memory: 32Mi}}'
soon "a mount in a volume is read-only" 'Read-only file system' shoal logs tree
mount -t tmpfs late /var/lib/tree/late
soon "so is a later one" 'Read-only file system' shoal exec tree -- touch /tree/late/a
soon "the status says so" '"recursiveReadOnly":"Enabled"' status tree
soon "a container gets the limits of its pod" '^30000 100000 50331648 $' limits whole
soon "so does the pod's cgroup" 50331648 sh -c 'cat /sys/fs/cgroup/shoal/pods/*/memory.max'
soon "a container has filled its memory" 'records out' shoal logs sized
resize '{"cpu": "400m", "memory": "64Mi"}'
soon "it grows" '^40000 100000 67108864 $' limits sized
resize '{"memory": "16Mi"}'
soon "it does not shrink below its usage" 'cannot lower the memory limit' status sized
shoal exec sized -- rm /dev/shm/a
soon "it shrinks once it can" '^40000 100000 16777216 $' limits sized
soon "it has not restarted" '"restartCount":0' status sized
say "all is well"
