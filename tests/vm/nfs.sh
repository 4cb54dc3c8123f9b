#!/bin/sh
# Runs in the virtual machine, whose kernel is also the NFS server. Two pods share a directory, and must terminate even
# when the server is down.
set -u

say() { echo "[$(cut -d' ' -f1 /proc/uptime)] $*"; }
fail() {
    say "FAILED: $*"
    shoal get pods -o wide
    shoal describe pod
    shoal logs writer
    shoal logs reader
    ls -l /var/lib/export/shared
    cat /proc/fs/nfsfs/volumes
    tail -n 40 /run/agent.log
    dmesg | tail -n 20
    exit 1
}
soon() { # SECONDS WHAT COMMAND...
    seconds=$1 what=$2
    shift 2
    until=$(($(cut -d. -f1 /proc/uptime) + seconds))
    while ! "$@" >/dev/null 2>&1; do
        [ "$(cut -d. -f1 /proc/uptime)" -lt "$until" ] || fail "not within $seconds s: $what"
        sleep 0.3
    done
    say "ok: $what"
}
described() { shoal describe pod "$1" | grep -q "$2"; }
logged() { shoal logs "$1" | grep -qx "$2"; }
no_pods() { [ -z "$(shoal get pods -o name)" ]; }
none_mounted() { ! grep -q '^v4' /proc/fs/nfsfs/volumes; }

# Gives the kernel what exportfs and rpc.mountd would (nfsd(7)): the allowed clients, the export and its root.
# Flags: rw, insecure, no_root_squash, async, no_subtree_check, fsid.
server_on() { echo 'tcp 2049' >/proc/fs/nfsd/portlist && echo 4 >/proc/fs/nfsd/threads; }
server_off() { echo 0 >/proc/fs/nfsd/threads; }
mkdir -p /var/lib/export/shared
mount -t nfsd nfsd /proc/fs/nfsd || fail "no nfsd"
echo 'nfsd 127.0.0.1 2147483647 here' >/proc/net/rpc/auth.unix.ip/channel
echo 'here /var/lib/export 2147483647 9234 65534 65534 0' >/proc/net/rpc/nfsd.export/channel
printf '%s\n' 'here 1 \x00000000 2147483647 /var/lib/export' >/proc/net/rpc/nfsd.fh/channel
echo 10 >/proc/fs/nfsd/nfsv4leasetime
echo 10 >/proc/fs/nfsd/nfsv4gracetime
echo '-3 +4 +4.1 +4.2' >/proc/fs/nfsd/versions
server_on || fail "the server does not start"

shoal agent --name vm >/run/agent.log 2>&1 &
soon 30 "the agent answers" shoal status
shoal image load /images/busybox-1.tar || fail "image load"

cat >/run/pods.yaml <<'YAML'
apiVersion: v1
kind: PersistentVolume
metadata: {name: shared}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteMany]
  storageClassName: shared
  mountOptions: [hard, noatime]
  nfs: {server: localhost, path: /shared}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shared}
spec: {accessModes: [ReadWriteMany], storageClassName: shared, resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  terminationGracePeriodSeconds: 0
  volumes: [{name: data, persistentVolumeClaim: {claimName: shared}}]
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [/bin/sh, -c, 'echo hello >/data/greeting; exec 3>/data/stream; while head -c 10000 /dev/zero >&3; do sleep 0.1; done']
      volumeMounts: [{name: data, mountPath: /data}]
YAML
cat >/run/reader.yaml <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: reader}
spec:
  terminationGracePeriodSeconds: 0
  volumes: [{name: data, nfs: {server: 127.0.0.1, path: /shared, readOnly: true}}]
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [/bin/sh, -c, 'cat /data/greeting; touch /data/x || echo read-only; sleep 1000']
      volumeMounts: [{name: data, mountPath: /data}]
YAML
shoal apply -f /run/pods.yaml || fail "apply"
soon 60 "a pod writes to the server" grep -q hello /var/lib/export/shared/greeting
shoal apply -f /run/reader.yaml || fail "apply"
soon 60 "another reads that" logged reader hello
soon 30 "and may not write" logged reader read-only
[ "$(grep -c '^v4' /proc/fs/nfsfs/volumes)" = 2 ] || fail "not one mount for each pod"

shoal delete pod reader || fail "delete"
server_off || fail "the server does not stop"
sed 's/name: reader/name: late/' /run/reader.yaml | shoal apply -f - || fail "apply"
soon 30 "a new pod says that the server does not answer" described late 'cannot connect to NFS server 127.0.0.1 (127.0.0.1)'
shoal delete pod writer late || fail "delete"
soon 60 "the pods end without the server" no_pods
# The pods' last writes have not reached the server yet.
server_on || fail "the server does not start again"
soon 60 "nothing is mounted any more" none_mounted
say "all is well"
