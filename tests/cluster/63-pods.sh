# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # The pods' shells expand their variables; conditions are given to expect_soon.
# Pod fields that can only be tested with a real container.

# Runs one pod with an fsGroup, volume subpaths, both lifecycle hooks, and a gRPC probe. The probe's server is a shell
# that responds to each request with SETTINGS, HEADERS and a DATA frame with the status SERVING.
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
      while :; do printf "\0\0\0\4\0\0\0\0\0\0\0\1\1\4\0\0\0\1\210\0\0\7\0\0\0\0\0\1\0\0\0\0\2\10\1" | nc -l -p 5000 >/dev/null & wait $!; done']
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

# _resize POD CONTAINER RESOURCES
_resize() {
    local response
    response=$(machine_exec m1 curl -sS --fail-with-body --unix-socket /run/shoal/shoal.sock -X PATCH \
        -H 'Content-Type: application/strategic-merge-patch+json' "http://shoal/api/v1/namespaces/default/pods/$1/resize" \
        -d "$(jq -nc "{spec: {containers: [{name: \"$2\", resources: $3}]}}")") || fail "the resize: $response"
}
# _sizes POD: prints the restarts and the actual limits of each container, and the resize conditions.
_sizes() {
    machine_exec m1 shoal get pod "$1" -o json | jq -r '.status | [(.containerStatuses[] | .restartCount, .resources.limits[]),
        (.conditions[] | select(.type | startswith("PodResize")) | .reason // .type)] | join(" ")'
}
# _limits POD CONTAINER: prints the limits of the container's cgroup, and the limit in its environment.
_limits() {
    machine_exec m1 shoal exec "$1" -c "$2" -- sh -c 'cd /sys/fs/cgroup
        echo $(cat cpu.max cpu/cpu.cfs_quota_us 2>/dev/null | cut -d" " -f1) $(cat memory.max memory/memory.limit_in_bytes 2>/dev/null) \
            $(strings /proc/1/environ | sed -n s/^MIB=//p)'
}

# tests/release/confinement does this with cgroup v2 on every host.
case_a_pod_is_resized_in_place() {
    local pod
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: apps/v1
kind: Deployment
metadata: {name: sized}
spec:
  selector: {matchLabels: {app: sized}}
  template:
    metadata: {labels: {app: sized}}
    spec:
      nodeSelector: {kubernetes.io/hostname: m2}
      terminationGracePeriodSeconds: 0
      containers:
      - &main
        name: main
        image: shoal.example/busybox:1
        command: [sleep, '1000']
        env: [{name: MIB, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}]
        resources: {limits: {cpu: 100m, memory: 32Mi}}
      - {<<: *main, name: strict, resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}]}
YAML
    await_ready m1 1
    pod=$(pods m1 '.items[0].metadata.name')
    _resize "$pod" main '{cpu: "200m", memory: "64Mi"} | {requests: ., limits: .}'
    _resize "$pod" strict '{memory: "48Mi"} | {requests: ., limits: .}'
    expect_soon_match 20 "the status" '^0 200m 64Mi 1 100m 48Mi$' _sizes "$pod"
    expect_equal "the container that kept running" "20000 67108864 32" "$(_limits "$pod" main)"
    expect_soon_match 10 "the container that restarted" '^10000 50331648 48$' _limits "$pod" strict

    machine_signal m2 agent KILL
    _resize "$pod" main '{memory: "16Mi"} | {requests: ., limits: .}'
    cluster_agent_start m2
    expect_soon_match 20 "the status after a restart" '^0 200m 16Mi 1 100m 48Mi$' _sizes "$pod"
    expect_equal "the limits after a restart" "20000 16777216 32" "$(_limits "$pod" main)"
    _resize "$pod" main '{cpu: "9999"} | {requests: ., limits: .}'
    expect_soon_match 20 "too much" '^0 200m 16Mi 1 100m 48Mi Infeasible$' _sizes "$pod"
    machine_exec m1 shoal delete deployment/sized
    then_clean
}

# The pod replaces the image's /etc/group with one that makes root a member of the group 50.
case_a_pod_has_limits_of_its_own_and_only_its_groups() {
    local policy
    given_cluster
    machine_exec m1 shoal apply -f - <<<'{apiVersion: v1, kind: ConfigMap, metadata: {name: groups}, data: {group: "a:x:50:root"}}'
    for policy in Merge Strict; do
        machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: ${policy,}}
spec:
  terminationGracePeriodSeconds: 0
  resources: {limits: {cpu: 100m, memory: 32Mi}}
  securityContext: {runAsUser: 0, supplementalGroups: [7], supplementalGroupsPolicy: $policy}
  volumes: [{name: groups, configMap: {name: groups}}]
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [sleep, '1000']
    env: [{name: MIB, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: 1Mi}}}]
    volumeMounts: [{name: groups, mountPath: /etc/group, subPath: group}]
YAML
    done
    await_ready m1 2
    expect_equal "the limits" "10000 33554432 32" "$(_limits strict main)"
    expect_equal "the merged groups" "0 7 50" "$(machine_exec m1 shoal exec merge -- id -G)"
    expect_equal "the groups" "0 7" "$(machine_exec m1 shoal exec strict -- id -G)"
    expect_equal "the status" '{"gid":0,"supplementalGroups":[0,7],"uid":0}' \
        "$(machine_exec m1 shoal get pod strict -o json | jq -cS '.status.containerStatuses[0].user.linux')"
    machine_exec m1 shoal delete pod/merge pod/strict configmap/groups
    then_clean
}
