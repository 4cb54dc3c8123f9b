#!/bin/sh
# Runs in the virtual machine, which has only busybox, the kernel modules and /bin/shoal.
set -u

say() { echo "[$(cut -d' ' -f1 /proc/uptime)] $*"; }
fail() {
    say "FAILED: $*"
    echo "--- pods" && shoal get pods -o wide
    echo "--- agent" && tail -n 40 /run/agent.log
    exit 1
}
# soon SECONDS WHAT COMMAND...
soon() {
    seconds=$1 what=$2
    shift 2
    until=$(($(cut -d. -f1 /proc/uptime) + seconds))
    while ! "$@" >/dev/null 2>&1; do
        [ "$(cut -d. -f1 /proc/uptime)" -lt "$until" ] || fail "not within $seconds s: $what"
        sleep 0.3
    done
    say "ok: $what"
}
phase_is() { shoal get pod "$1" -o json | grep -q "\"phase\": *\"$2\""; }
is_ready() { shoal get pod "$1" | grep -q ' 1/1 '; }
# running COMMAND_LINE: prints the PIDs of the processes with that command line.
running() { ps -o pid,args | awk -v wanted="$1" '{ pid = $1; $1 = ""; if (substr($0, 2) == wanted) print pid }'; }
runs() { [ -n "$(running "$1")" ]; }
# shellcheck disable=SC2009 # the pattern must not match the command line of pgrep itself
none_runs() { [ -z "$(running 'sleep 1000')" ] && ! ps -o args | grep -q '[n]ginx'; }
described() { shoal describe pod "$1" | grep -q "$2"; }

[ -e /sys/fs/cgroup/cgroup.controllers ] || fail "this is not cgroup v2"
say "kernel $(uname -r), $(wc -c </bin/shoal) bytes of shoal"

# Use a disk, because tmpfs does not support ID-mapped mounts before Linux 6.3.
dd if=/dev/zero of=/tmp/disk bs=1M count=0 seek=300 2>/dev/null
losetup /dev/loop0 /tmp/disk
mke2fs /dev/loop0 >/dev/null
mount -t ext4 /dev/loop0 /var/lib || fail "no disk"

shoal agent --name vm >/run/agent.log 2>&1 &
agent=$!
soon 30 "the agent answers" shoal status
case $(uname -m) in
x86_64) architecture=amd64 ;;
aarch64) architecture=arm64 ;;
esac
node=$(shoal get node vm -o 'jsonpath={.status.nodeInfo.architecture} {.metadata.labels.kubernetes\.io/arch}')
[ "$node" = "$architecture $architecture" ] || fail "the node says that it is '$node'"
shoal image load /images/busybox-1.tar || fail "image load"
shoal image load /images/web-1.tar || fail "image load"

cat >/run/pods.yaml <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: worker}
spec:
  containers:
    - name: main
      image: shoal.example/busybox:1
      imagePullPolicy: Never
      command: [/bin/sh, -c, 'echo it runs; exec sleep 1000']
      resources: {limits: {memory: 32Mi, cpu: 500m}}
      readinessProbe:
        exec: {command: [/bin/sh, -c, 'test -e /tmp/hung || { touch /tmp/hung; sleep 2000 & sleep 2000; }']}
        periodSeconds: 1
        timeoutSeconds: 5
---
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  containers:
    - {name: nginx, image: 'shoal.example/web:1', imagePullPolicy: Never}
---
apiVersion: v1
kind: Pod
metadata: {name: eater}
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: shoal.example/busybox:1
      imagePullPolicy: Never
      command: [/bin/dd, if=/dev/zero, of=/dev/null, bs=200M, count=1]
      resources: {limits: {memory: 16Mi}}
---
apiVersion: v1
kind: Pod
metadata: {name: opener}
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: shoal.example/busybox:1
      imagePullPolicy: Never
      command:
        - /bin/sh
        - -ec
        - |
          mkdir /m && mount -t tmpfs none /m
          mknod /m/null c 1 3 && echo x >/m/null
          mknod /m/kmsg c 1 11
          ! true </m/kmsg
      securityContext: {capabilities: {add: [SYS_ADMIN]}}
---
apiVersion: v1
kind: Pod
metadata: {name: own-users}
spec:
  hostUsers: false
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: shoal.example/busybox:1
      imagePullPolicy: Never
      command: [/bin/sh, -ec, 'test "$(id -u)" = 0; touch /data/file /file; exec sleep 3000']
      volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, emptyDir: {}}]
YAML
shoal apply -f /run/pods.yaml || fail "apply"

soon 60 "a container runs" phase_is worker Running
soon 20 "its output is there" sh -c 'shoal logs worker | grep -x "it runs"'
soon 60 "its probe hangs once, then it is ready" is_ready worker
[ -z "$(running 'sleep 2000')" ] || fail "what the probe had started runs on"
limits=$(find /sys/fs/cgroup/shoal -name memory.max -exec cat {} +)
echo "$limits" | grep -qx 33554432 || fail "no cgroup below /sys/fs/cgroup/shoal has memory.max 32Mi: $limits"
say "ok: its memory limit is set in cgroup v2"

soon 60 "the web server runs" phase_is web Running
address=$(shoal get pod web -o json | sed -n 's/.*"podIP": *"\([0-9.]*\)".*/\1/p' | head -n 1)
soon 20 "its page is served" sh -c "wget -qO- http://$address:8080/ | grep -q 'version 1'"

soon 60 "the pod above its limit has failed" phase_is eater Failed
soon 10 "describe says OOMKilled" described eater OOMKilled

soon 60 "a container opens null, but not the kernel's log, by nodes that it made" phase_is opener Succeeded
grep -q "can open any" /run/agent.log && fail "the agent does not guard devices"
soon 60 "a pod with users of its own runs" phase_is own-users Running
soon 60 "its shell has become sleep" runs 'sleep 3000'
uid=$(sed -n 's/^Uid:[[:space:]]*\([0-9]*\).*/\1/p' "/proc/$(running 'sleep 3000')/status")
[ "$uid" -ge 1879048192 ] || fail "its root is user $uid here"
say "ok: its root is user $uid here"

mkdir /run/context
printf 'FROM shoal.example/busybox:1\nRUN grep 4096 /sys/fs/cgroup/pids.max\nRUN dd if=/dev/zero of=/dev/null bs=200M count=1\n' >/run/context/Dockerfile
shoal image build --memory 100Mi /run/context >/run/build.log 2>&1
grep "^shoal: .*memory" /run/build.log || fail "a build within its limit: $(cat /run/build.log)"
say "ok: the steps of a build share the limit of its pod"

kill -9 "$agent"
# The containers keep running, and the next agent adopts them.
worker=$(running 'sleep 1000')
[ -n "$worker" ] || fail "the container died with its agent"
shoal agent --name vm >>/run/agent.log 2>&1 &
soon 30 "the restarted agent answers" shoal status
soon 20 "it has the pod" phase_is worker Running
[ "$(running 'sleep 1000')" = "$worker" ] || fail "the container was restarted"
say "ok: the container is the same process"

for pod in worker web eater opener own-users; do
    shoal delete pod "$pod" || fail "delete $pod"
done
soon 60 "no container is left" none_runs
say "all is well"
