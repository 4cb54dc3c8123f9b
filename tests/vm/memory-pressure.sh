#!/bin/sh
# Runs in the virtual machine of tests/release/memory-pressure.
set -u

say() { echo "[$(cut -d' ' -f1 /proc/uptime)] $*"; }
fail() {
    say "FAILED: $*"
    shoal get pods -o wide
    shoal get events | grep Evicted
    say "the pods use $(cat /sys/fs/cgroup/shoal/pods/memory.current) bytes"
    tail -n 40 /run/agent.log
    exit 1
}
# soon SECONDS WHAT COMMAND...
soon() {
    seconds=$1 what=$2
    shift 2
    until=$(($(cut -d. -f1 /proc/uptime) + seconds))
    while ! "$@" >/dev/null 2>&1; do
        [ "$(cut -d. -f1 /proc/uptime)" -lt "$until" ] || fail "not within $seconds s: $what"
        sleep 1
    done
    say "ok: $what"
}
# start NAME SCRIPT RESOURCES
start() {
    shoal apply -f - <<YAML || fail "apply $1"
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  restartPolicy: Never
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [sh, -c, '$2']
      resources: {$3}
      volumeMounts: [{name: memory, mountPath: /memory}]
  volumes: [{name: memory, emptyDir: {medium: Memory}}]
YAML
}
state_is() { [ "$(shoal get pod "$1" -o 'jsonpath={.status.phase}{.status.reason}')" = "$2" ]; }
was_killed() { shoal describe pod "$1" | grep -q 'OOMKilled\|Evicted'; }
pressure_is() { [ "$(shoal get node vm -o 'jsonpath={.status.conditions[?(@.type=="MemoryPressure")].status}')" = "$1" ]; }
pods_hold_mb() { [ "$(awk '/^anon / { print int($2 / 1048576) }' /sys/fs/cgroup/shoal/pods/memory.stat)" -ge "$1" ]; }
unused_mb() { awk '/^MemAvailable/ { print int($2 / 1024) }' /proc/meminfo; }

shoal agent --name vm >/run/agent.log 2>&1 &
agent=$!
soon 30 "the agent responds" shoal status
shoal image load /images/busybox-1.tar || fail "image load"
start modest 'dd if=/dev/zero bs=30M | sleep 3000' 'requests: {memory: 64Mi}'
start greedy 'dd if=/dev/zero bs=60M | sleep 3000' ''
soon 60 "a pod within its request runs" state_is modest Running
soon 60 "a pod without a request runs" state_is greedy Running
# Otherwise the host process would be sized to take their memory too, and both would have to be evicted.
soon 60 "they have filled their buffers" pods_hold_mb 90
pressure_is False || fail "MemoryPressure with $(unused_mb) MiB unused"

# shellcheck disable=SC2216 # dd blocks on the pipe while it holds its buffer.
dd if=/dev/zero bs="$(($(unused_mb) - 75))M" | sleep 3000 &
host_process=$!
soon 60 "a host process causes the eviction of the pod without a request" state_is greedy FailedEvicted
kill "$host_process"
pressure_is True || fail "no MemoryPressure"
start waiting 'sleep 3000' ''

# The OOM killer cannot free a memory-backed volume. A lower limit for all pods makes that signal come first.
limit_file=/sys/fs/cgroup/shoal/pods/memory.max
limit=$(cat $limit_file) || fail "the pods have no limit"
echo 250M >$limit_file
# BusyBox's head copies single bytes, so its rate would depend on the speed of the emulation.
start leak 'while dd if=/dev/zero bs=4000000 count=1 >>/memory/file; do sleep 1; done' 'requests: {memory: 1Mi}'
soon 180 "a pod that slowly fills a memory-backed volume is evicted" state_is leak FailedEvicted
echo "$limit" >$limit_file
start burst 'exec tail /dev/zero' 'requests: {memory: 1Mi}'
soon 120 "a pod that allocates at full speed is killed" was_killed burst
state_is waiting Pending || fail "a BestEffort pod started under memory pressure"

soon 330 "the condition ends" pressure_is False
soon 60 "the BestEffort pod starts" state_is waiting Running
state_is modest Running || fail "the pod within its request was stopped"
kill -0 "$agent" || fail "the agent has died"
say "all is well"
