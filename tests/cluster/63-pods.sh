# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # The pods' shells expand their variables; conditions are given to expect_soon.
# Pod fields that can only be tested with a real container.

# Runs one pod with an fsGroup, volume subpaths, both lifecycle hooks, and a gRPC probe. The probe's server is a shell
# that responds to each request with a single DATA frame with the status SERVING.
case_a_pod_has_its_group_its_directories_and_its_hooks() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: ConfigMap
metadata: {name: parts}
data: {app.conf: "one file"}
---
apiVersion: v1
kind: Pod
metadata: {name: parts}
spec:
  nodeName: m2
  terminationGracePeriodSeconds: 20
  securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 2000}
  volumes:
  - {name: data, emptyDir: {}}
  - {name: fast, emptyDir: {medium: Memory}}
  - {name: conf, configMap: {name: parts, defaultMode: 0400}}
  - {name: host, hostPath: {path: /tmp/hooks, type: DirectoryOrCreate}}
  initContainers:
  - name: open
    image: shoal.example/busybox:1
    securityContext: {runAsUser: 0}
    command: [/bin/chmod, '777', /host]
    volumeMounts: [{name: host, mountPath: /host}]
  containers:
  - name: main
    image: shoal.example/busybox:1
    env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
    command: [/bin/sh, -c, 'id -G; touch /fast/x /own/x; stat -c "%g %n" /fast/x /own/x; cat /etc/one.conf; echo;
      ls /data/logs; trap "echo INT >>/host/said; exit 0" INT;
      while :; do printf "\0\0\7\0\0\0\0\0\1\0\0\0\0\2\10\1" | nc -l -p 5000 >/dev/null & wait $!; done']
    volumeMounts:
    - {name: data, mountPath: /data}
    - {name: data, mountPath: /own, subPathExpr: logs/$(POD)}
    - {name: fast, mountPath: /fast}
    - {name: conf, mountPath: /etc/one.conf, subPath: app.conf}
    - {name: host, mountPath: /host}
    readinessProbe: {grpc: {port: 5000}, periodSeconds: 1}
    lifecycle:
      stopSignal: SIGINT
      postStart: {exec: {command: [/bin/sh, -c, 'echo started $POD >/host/said']}}
      preStop: {exec: {command: [/bin/sh, -c, 'echo stopping >>/host/said']}}
YAML
    await_ready m1 1
    expect_log "what it sees" '^1000 2000;2000 /fast/x;2000 /own/x;one file;parts;$' m3 parts
    machine_exec m1 shoal delete pod/parts configmap/parts
    expect_equal "the hooks" "started parts;stopping;INT;" "$(machine_exec m2 cat /tmp/hooks/said | tr '\n' ';')"
    machine_exec m2 rm -r /tmp/hooks
    then_clean
}

# The sidecar's output shows that it starts before the main container and stops after it.
case_a_sidecar_runs_beside_the_others_to_their_end() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: pair}
spec:
  nodeName: m2
  restartPolicy: Never
  volumes: [{name: host, hostPath: {path: /tmp/pair, type: DirectoryOrCreate}}]
  initContainers:
  - name: side
    image: shoal.example/busybox:1
    restartPolicy: Always
    command: [/bin/sh, -c, 'trap "echo side ends >>/host/said; exit 0" TERM; sleep 1; echo side >>/host/said; sleep 1000 & wait']
    startupProbe: {exec: {command: [/bin/test, -s, /host/said]}, periodSeconds: 1}
    volumeMounts: [{name: host, mountPath: /host}]
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [/bin/sh, -c, 'echo main >>/host/said; until [ -e /host/go ]; do sleep 0.1; done; echo main ends >>/host/said; printf "no work left" >/dev/termination-log; exit 3']
    volumeMounts: [{name: host, mountPath: /host}]
YAML
    expect_soon 20 "both are Ready" eval '[[ $(machine_exec m3 shoal get pod pair) == *"2/2 "*Running* ]]'
    machine_exec m2 touch /tmp/pair/go
    expect_soon 20 "it has failed" eval '[[ $(pods m4 ".items[0].status.phase") == Failed ]]'
    expect_equal "the order" "side;main;main ends;side ends;" "$(machine_exec m2 cat /tmp/pair/said | tr '\n' ';')"
    await_replication
    expect_equal "the container's own words" "no work left" "$(pods m5 '.items[0].status.containerStatuses[0].state.terminated.message')"
    machine_exec m1 shoal delete pod/pair
    machine_exec m2 rm -r /tmp/pair
    then_clean
}

case_containers_share_what_the_pod_says_for_as_long_as_it_says() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: shared}
spec:
  shareProcessNamespace: true
  terminationGracePeriodSeconds: 1
  securityContext: {sysctls: [{name: net.ipv4.tcp_keepalive_time, value: "600"}]}
  containers:
  - {name: one, image: 'shoal.example/busybox:1', command: [/bin/sleep, '1111']}
  - name: two
    image: shoal.example/busybox:1
    command: [/bin/sh, -c, 'while ! grep -ql "11[1]1" /proc/[0-9]*/cmdline; do sleep 1; done; cat /proc/sys/net/ipv4/tcp_keepalive_time; sleep 1000']
---
apiVersion: v1
kind: Pod
metadata: {name: late}
spec:
  activeDeadlineSeconds: 1
  containers: [{name: one, image: 'shoal.example/busybox:1', command: [/bin/sleep, '1000']}]
  terminationGracePeriodSeconds: 0
---
apiVersion: v1
kind: Pod
metadata: {name: host}
spec:
  nodeName: m2
  hostPID: true
  hostIPC: true
  terminationGracePeriodSeconds: 0
  containers:
  - {name: main, image: 'shoal.example/busybox:1', command: [/bin/sh, -c, 'grep -ql "[a]gent" /proc/[0-9]*/cmdline && echo sees it; sleep 1000 & sleep 1000']}
YAML
    expect_soon 20 "a neighbor's process, and its own setting" eval '[[ $(machine_exec m3 shoal logs shared -c two | tail -n 1) == 600 ]]'
    expect_soon 20 "the machine's processes" eval 'machine_exec m3 shoal logs host | grep -x "sees it"'
    expect_soon 20 "its time is over" eval '[[ $(machine_exec m4 shoal get pod late) == *DeadlineExceeded* ]]'
    machine_exec m1 shoal delete pod/shared pod/host pod/late
    then_clean
}

# The HTTPS probe targets the node's API, which every node has. The host mounts a file system after the pod has started.
# Environment variables give the pod the addresses of its namespace's Services without DNS.
case_a_pod_is_asked_by_tls_and_sees_later_mounts_and_services() {
    given_cluster
    machine_exec m2 sh -c 'mkdir /tmp/media && mount --bind /tmp/media /tmp/media && mount --make-shared /tmp/media'
    machine_exec m2 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Service
metadata: {name: film-store}
spec: {clusterIP: 10.96.7.7, selector: {app: films}, ports: [{name: http, port: 80}]}
---
apiVersion: v1
kind: Pod
metadata: {name: player}
spec:
  nodeName: m2
  hostNetwork: true
  terminationGracePeriodSeconds: 0
  volumes: [{name: media, hostPath: {path: /tmp/media}}]
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [sleep, '1000']
    volumeMounts: [{name: media, mountPath: /media, mountPropagation: HostToContainer}]
    readinessProbe: {httpGet: {scheme: HTTPS, host: 127.0.0.1, port: 6443, path: /readyz}, periodSeconds: 1}
YAML
    await_ready m1 1
    machine_exec m2 sh -c 'mkdir /tmp/media/disk && mount -t tmpfs disk /tmp/media/disk && echo film >/tmp/media/disk/a'
    expect_soon 5 "what was mounted later" eval '[[ $(machine_exec m1 shoal exec player -- cat /media/disk/a) == film ]]'
    expect_equal "what it knows of the Service" "10.96.7.7 80 tcp://10.96.7.7:80" \
        "$(machine_exec m1 shoal exec player -- sh -c 'echo $FILM_STORE_SERVICE_HOST $FILM_STORE_SERVICE_PORT_HTTP $FILM_STORE_PORT')"
    machine_exec m1 shoal delete pod/player service/film-store
    machine_exec m2 sh -c 'umount /tmp/media/disk && umount /tmp/media && rm -r /tmp/media'
    then_clean
}

# In a user namespace, the pod's root user owns files with owner-only permissions, both on disk and in memory.
case_a_pod_has_users_of_its_own() {
    local uid
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Secret
metadata: {name: own}
stringData: {word: secret}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: own}
data: {word: open}
---
apiVersion: v1
kind: Pod
metadata: {name: own}
spec:
  hostUsers: false
  nodeName: m2
  terminationGracePeriodSeconds: 0
  volumes:
  - {name: data, emptyDir: {}}
  - {name: secret, secret: {secretName: own, defaultMode: 0400}}
  - {name: open, configMap: {name: own, defaultMode: 0400}}
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [/bin/sh, -c, 'id -u; cat /secret/word; echo; cat /open/word; echo; touch /data/x; stat -c %u /data/x /secret/..data/word; exec sleep 2222']
    volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /secret}, {name: open, mountPath: /open}]
YAML
    await_ready m1 1
    expect_log "what it sees" '^0;secret;open;0;0;$' m3 own
    expect_equal "who somebody is that enters" 0 "$(machine_exec m1 shoal exec own -- id -u)"
    expect_soon 20 "its shell has become sleep" machine_exec m2 pgrep -fx "sleep 2222"
    uid=$(machine_exec m2 sh -c 'stat -c %u "/proc/$(pgrep -fx "sleep 2222")"')
    ((uid >= 1879048192)) || fail "its root is user $uid on the machine"
    machine_exec m1 shoal delete pod/own secret/own configmap/own
    then_clean
}
