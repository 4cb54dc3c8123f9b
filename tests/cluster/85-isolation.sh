# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# Compares what a container can access with what crun allows under Docker's defaults.

# _reach_of_docker NAME CAPABILITIES: runs tests/unit/node/runtime/reach.c under crun on m1, and saves its output as
# docker.NAME.
_reach_of_docker() {
    local dir=$MACHINES_DIR/shared/reach
    mkdir -p "$dir/root.$1/tmp"
    cp -- "$dir/reach" "$dir/node" "$dir/root.$1/"
    crun_run "$dir/root.$1" "$2" /reach 2> >(cat >"$dir/docker.$1.errors") | sort -u >"$dir/docker.$1" ||
        fail "crun says: $(cat "$dir/docker.$1.errors")"
}

_reach_pod() {
    cat <<YAML
---
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  restartPolicy: Never
  volumes:
    - {name: reach, hostPath: {path: $MACHINES_DIR/shared/reach/reach}}
    - {name: node, hostPath: {path: $MACHINES_DIR/shared/reach/node}}
  containers:
    - name: main
      image: shoal.example/busybox:1
      command: [/reach]
      securityContext: {capabilities: {add: [$2]}}
      volumeMounts: [{name: reach, mountPath: /reach}, {name: node, mountPath: /node}]
YAML
}
_reach_has_ended() { [[ $(pods m1 '[.items[] | select(.status.phase == "Succeeded")] | length') == 2 ]]; }

# _reach_compare: runs both pods and both references, and prints what only the pods reach, each line after the pod's name.
_reach_compare() {
    local dir=$MACHINES_DIR/shared/reach name
    { _reach_pod plain '' && _reach_pod tracer SYS_PTRACE; } | machine_exec m1 shoal apply -f - >&2
    _reach_of_docker plain '' >&2 &
    _reach_of_docker tracer SYS_PTRACE >&2
    wait $!
    expect_soon 60 "both pods have told what they reach" _reach_has_ended >&2
    for name in plain tracer; do
        final_log m1 "$name" | sed 's/eth0/lo/g' | grep -vE '^mount /(reach|node) ' | sort -u >"$dir/shoal.$name"
        expect_match "what $name tells" 'call 0' "$(<"$dir/shoal.$name")" >&2
        comm -23 "$dir/shoal.$name" "$dir/docker.$name" |
            { grep -vxE -f <(grep -vE '^(#|$)' "$SHOAL_ROOT/tests/cluster/isolation-allowed") || true; } | sed "s/^/$name: /"
    done
    machine_exec m1 shoal delete pod plain tracer >&2
}

case_a_container_reaches_no_more_than_docker_lets_it() {
    local dir
    given_cluster
    dir=$MACHINES_DIR/shared/reach
    crun_prepare
    mkdir -p "$dir"
    gcc -O1 -static -D_GNU_SOURCE -o "$dir/reach" "$SHOAL_ROOT/tests/unit/node/runtime/reach.c"
    # Record the node's namespaces, so that the program can recognize them.
    machine_exec m1 bash -c 'readlink /proc/self/ns/*' >"$dir/node"
    _reach_compare >"$dir/more"
    # Other cases mount file systems and add devices meanwhile. Their entries in /proc and /sys come and go, so a pod can see
    # one that the reference missed. A difference between the runtimes is there every time.
    for _ in 1 2; do
        [[ -s $dir/more ]] || break
        _reach_compare >"$dir/again"
        comm -12 "$dir/more" "$dir/again" >"$dir/both"
        mv -- "$dir/both" "$dir/more"
    done
    expect_equal "what the pods reach beyond Docker's container" '' "$(<"$dir/more")"
    then_clean
}

# The profile is installed on the node after the pod is created.
case_a_profile_of_the_machine_confines_a_container() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: confined}
spec:
  nodeName: m3
  terminationGracePeriodSeconds: 0
  securityContext: {seccompProfile: {type: Localhost, localhostProfile: profiles/no-mkdir.json}}
  containers:
  - {name: main, image: 'shoal.example/busybox:1', command: [/bin/sh, -c, 'mkdir /new; exec sleep 1000']}
YAML
    expect_soon 20 "it says what it waits for" eval \
        'machine_exec m2 shoal describe pod confined | grep "profile profiles/no-mkdir.json: not found in /var/lib/shoal/seccomp"'
    await_replication
    expect_match "why" "not found in" "$(machine_exec m4 shoal why pod/confined)"
    machine_exec m3 sh -c 'mkdir -p /var/lib/shoal/seccomp/profiles && cat >/var/lib/shoal/seccomp/profiles/no-mkdir.json' <<'JSON'
{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO", "errnoRet": 95}]}
JSON
    expect_soon 60 "it starts" eval '[[ $(pods m1 "[.items[] | select(ready)] | length") == 1 ]]'
    expect_log "its log" "can't create directory '/new': Operation not supported" m1 confined
    machine_exec m3 rm -r /var/lib/shoal/seccomp
    await_replication
    expect_match "who enters it" "Operation not supported" "$(machine_exec m5 shoal exec confined -- mkdir /other 2>&1 || true)"
    echo copied >"$MACHINES_DIR/shared/copied"
    machine_exec m5 shoal cp "$MACHINES_DIR/shared/copied" confined:/tmp/copied
    expect_equal "a copied file" "copied" "$(machine_exec m5 shoal exec confined -- cat /tmp/copied)"
    machine_exec m1 shoal delete pod confined
    then_clean
}
