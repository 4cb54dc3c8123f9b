#!/bin/sh
# Runs in the virtual machine of tests/release/huge-pages. The argument is the cgroup version of the hugetlb controller.
# shellcheck disable=SC2016 # The pods expand their scripts.
set -u

say() { echo "[$(cut -d' ' -f1 /proc/uptime)] $*"; }
fail() {
    say "FAILED: $*"
    shoal get pods -o wide
    shoal logs --prefix -l test=pages
    tail -n 40 /run/agent.log
    exit 1
}
# soon WHAT COMMAND...
soon() {
    what=$1
    shift
    until=$(($(cut -d. -f1 /proc/uptime) + 120))
    while ! "$@" >/dev/null 2>&1; do
        [ "$(cut -d. -f1 /proc/uptime)" -lt "$until" ] || fail "not in time: $what"
        sleep 1
    done
    say "ok: $what"
}
# start NAME AMOUNT MEDIUM SCRIPT [INIT_SCRIPT]
start() {
    shared="image: shoal.example/busybox:1, resources: {limits: {hugepages-2Mi: $2, memory: 64Mi}},
        env: [{name: MIB, valueFrom: {resourceFieldRef: {resource: limits.hugepages-2Mi, divisor: 1Mi}}}],
        volumeMounts: [{name: map, mountPath: /map}, {name: pages, mountPath: /pages}]"
    shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {test: pages}}
spec:
  terminationGracePeriodSeconds: 0
  securityContext: {runAsUser: 1000}
  volumes: [{name: map, hostPath: {path: /bin/map}}, {name: pages, emptyDir: {medium: "$3"}}]
  initContainers: [${5:+{name: init, command: [sh, -c, "$5"], $shared\}}]
  containers: [{name: main, command: [sh, -c, 'echo $4; exec sleep 3600'], $shared}]
YAML
}
has_printed() { [ "$(shoal logs "$1" -c main)" = "$2" ]; }
is_described() { shoal describe pod "$1" | grep -qF "$2"; }
offers() { [ "$(shoal get node vm -o 'jsonpath={.status.allocatable.hugepages-2Mi}')" = "$1" ]; }
is_unused() { grep -q 'HugePages_Free: *8$' /proc/meminfo && [ -z "$(find "$controller/shoal/pods" -mindepth 1 -type d)" ]; }

controller=/sys/fs/cgroup
if [ "$1" = v1 ]; then
    controller=/hugetlb
    mkdir $controller
    mount -t cgroup -o hugetlb cgroup $controller || fail "no cgroup v1"
fi
echo 8 >/proc/sys/vm/nr_hugepages
shoal agent --name vm >/run/agent.log 2>&1 &
soon "the node has huge pages, with cgroup $1" offers 16Mi
shoal image load /images/busybox-1.tar || fail "image load"

start some 4Mi HugePages '$MIB $(/map 4) $(/map 6) $(/map 2 /pages/a) $(/map 4 /pages/b) $(/map 4)'
start none 0 "" '$MIB $(/map 2)'
start rest 4Mi HugePages '$(/map 2) $(/map 4)' '/map 2 /pages/a'
soon "a pod maps what it has requested, and no more" has_printed some "4 mapped denied mapped denied denied"
soon "a pod without a request maps nothing" has_printed none "0 denied"
soon "the files of an init container count for its pod" has_printed rest "mapped denied"
[ "$(shoal exec some -- sh -c 'echo $(/map 2) $(/map 4)')" = "mapped denied" ] || fail "the limit of a command in the pod"

start large 14Mi HugePages-2Mi '$(/map 14 /pages/a)'
soon "a pod that does not fit waits" is_described large "not enough hugepages-2Mi: the pod requests 14"
shoal delete pod some rest
soon "it gets the pages that were in the volumes of other pods" has_printed large mapped

shoal apply -f - <<'YAML'
{apiVersion: v1, kind: ResourceQuota, metadata: {name: pages}, spec: {hard: {hugepages-2Mi: 15Mi}}}
YAML
start excess 2Mi HugePages started 2>&1 | grep 'exceeded quota.*hugepages-2Mi=2Mi' || fail "the quota admits a pod"
shoal delete pod large none
soon "no page and no cgroup stays in use" is_unused
say "all is well"
