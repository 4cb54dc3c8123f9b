# shellcheck shell=bash
# Running commands in containers through any agent.
# shellcheck source=tests/lib/kubectl.sh
source "$SHOAL_ROOT/tests/lib/kubectl.sh"

case_exec_reaches_a_pod_from_any_agent() {
    local name bytes=$MACHINES_DIR/shared/bytes
    local -i code=0
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: box}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - {name: main, image: shoal.example/busybox:1, command: [/bin/sh, -c, 'mkdir -p /tmp; exec httpd -f -p 127.0.0.1:80 -h /tmp']}
YAML
    machine_exec m1 shoal wait pod/box --for=condition=Ready --timeout=60s
    await_replication
    machine_exec m2 shoal exec box -- sh -c 'exit 7' || code=$?
    expect_equal "exit code" 7 "$code"
    expect_match "no such program" 'exec "bash": no such file' "$(machine_exec m2 shoal exec box bash 2>&1 || true)"
    # Send more data in each direction than all the buffers along the path can hold.
    head -c 10000000 /dev/urandom >"$bytes"
    for name in $(cluster_names); do
        expect_equal "$name" "box" "$(machine_exec "$name" shoal exec box hostname)"
        expect_equal "$name, 10 MB" "$(sha256sum <"$bytes")" "$(machine_exec "$name" shoal exec -i box cat <"$bytes" | sha256sum)"
    done
    # Use a terminal on both the client and the container side.
    expect_match "terminal" "/dev/pts/0" "$(machine_exec m3 script -qec 'shoal exec -it box tty' /dev/null </dev/null)"
    # Test the Kubernetes Python client and kubectl, which uses SPDY before 1.31 and WebSocket since then.
    kubectl_start "${KUBECTL:-}"
    expect_equal "Python" "hello 3" "$(machine_exec m6 env KUBECONFIG="$MACHINES_DIR/shared/admin.conf" python3 - <<'PYTHON'
from kubernetes import client, config, stream

config.load_kube_config(context="m4")
run = stream.stream(client.CoreV1Api().connect_get_namespaced_pod_exec, "box", "default", stdin=True, stdout=True,
                    stderr=True, tty=False, command=["/bin/sh", "-c", "read word; echo $word; exit 3"], _preload_content=False)
run.write_stdin("hello\n")
run.run_forever(timeout=20)
print(run.read_stdout().strip(), run.returncode)
PYTHON
    )"
    expect_equal "kubectl" "hi" "$(echo hi | k m5 exec -i box -- cat)"
    expect_match "its exit code" "exit code 5" "$(k m5 exec box -- sh -c 'exit 5' || true)"
    k m2 cp "$bytes" box:/tmp/bytes
    expect_match "kubectl cp" "^$(sha256sum <"$bytes" | cut -d' ' -f1)" "$(k m3 exec box -- sha256sum /tmp/bytes)"
    machine_spawn m6 forward env KUBECONFIG="$MACHINES_DIR/shared/admin.conf" "$MACHINES_DIR/shared/kubectl" --context m4 port-forward pod/box 8080:80
    expect_soon 10 "it listens" grep -q "Forwarding from" "$(machine_log m6 forward)"
    for name in 1 2 3; do
        expect_equal "port-forward" "$(sha256sum <"$bytes")" "$(machine_exec m6 curl -s http://127.0.0.1:8080/bytes | sha256sum)"
    done
    machine_spawn m2 forward shoal port-forward box 8080:80 81
    expect_soon 10 "shoal listens" grep -q "127.0.0.1:81 -> 81" "$(machine_log m2 forward)"
    expect_equal "shoal port-forward" "$(sha256sum <"$bytes")" "$(machine_exec m2 curl -s http://127.0.0.1:8080/bytes | sha256sum)"
    machine_exec m2 curl -s http://127.0.0.1:81/ || true
    expect_soon 5 "a closed port says so" grep -q "port 81 of the pod: connection refused" "$(machine_log m2 forward)"
    # shellcheck disable=SC2016 # for the machine's shell
    machine_exec m2 bash -c 'kill $(cat /run/forward.pid)'
    # shellcheck disable=SC2016
    machine_exec m6 bash -c 'kill $(cat /run/forward.pid)'
    machine_exec m1 shoal delete pod box
    then_clean
}

# _terminal MACHINE COMMAND... <<STEPS: runs the command in a terminal on that machine (terminal.py).
_terminal() {
    local name=$1
    shift
    machine_exec "$name" python3 "$SHOAL_ROOT/tests/cluster/terminal.py" "$@"
}
# _kubectl_terminal ARGUMENT... <<STEPS: runs kubectl in a terminal on m6, connected to m4's agent.
_kubectl_terminal() {
    _terminal m6 env KUBECONFIG="$MACHINES_DIR/shared/admin.conf" "$MACHINES_DIR/shared/kubectl" --context m4 "$@"
}

case_a_terminal_is_attached_from_any_agent() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: console}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - {name: main, image: shoal.example/busybox:1, command: [/bin/sh], stdin: true, tty: true}
YAML
    machine_exec m1 shoal wait pod/console --for=condition=Ready --timeout=60s
    await_replication
    # Window sizes and keystrokes use separate streams, so the shell waits for the new size. When the terminal
    # disconnects abruptly, the shell keeps running and keeps its state.
    _terminal m2 shoal attach -it console >/dev/null <<'STEPS'
wait #
size 33 99
say word=kept; until stty size | grep ^33; do sleep 0.1; done
wait 33 99
vanish
STEPS
    kubectl_start "${KUBECTL:-}"
    _kubectl_terminal attach -it console >/dev/null <<'STEPS'
size 44 88
say until stty size | grep ^44; do sleep 0.1; done; echo word is $word
wait 44 88
wait word is kept
say exit 3
end 0
STEPS
    _kubectl_terminal run once -it --rm --restart=Never --image=shoal.example/busybox:1 -- sh >/dev/null <<'STEPS'
wait #
say echo $((6 * 7)); exit 0
wait 42
wait deleted
end 0
STEPS
    expect_equal "kubectl run -i" "piped" "$(echo piped | k m3 run piped -i --rm --quiet --restart=Never --image=shoal.example/busybox:1 -- cat)"
    _terminal m3 shoal run --rm -it shoal.example/busybox:1 sh >/dev/null <<'STEPS'
wait #
say tty; exit 5
wait /dev/pts/0
end 5
STEPS
    expect_equal "shoal run -i" "piped" "$(echo piped | machine_exec m5 shoal run --rm -i shoal.example/busybox:1 cat)"
    machine_exec m1 shoal delete pod console
    then_clean
}

# Copying does not require tar in the image, and the client and the pod can be on any nodes.
case_files_are_copied_into_containers_and_out() {
    local dir=$MACHINES_DIR/shared/copies
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: box, labels: {app: box}}
spec:
  terminationGracePeriodSeconds: 0
  securityContext: {runAsUser: 1000}
  containers:
  - {name: main, image: shoal.example/busybox:1, command: [/bin/sleep, "1000"], volumeMounts: [{name: data, mountPath: /data}]}
  - {name: other, image: shoal.example/busybox:1, command: [/bin/sleep, "1000"], volumeMounts: [{name: data, mountPath: /usr/lib}]}
  volumes: [{name: data, emptyDir: {}}]
YAML
    machine_exec m1 shoal wait pod/box --for=condition=Ready --timeout=60s
    await_replication
    mkdir -p "$dir/site/deep"
    head -c 5000000 /dev/urandom >"$dir/site/deep/bytes"
    printf 'exit 7\n' >"$dir/site/run"
    chmod 750 "$dir/site/run"
    machine_exec m2 shoal cp "$dir/site" default/box:/data -c main
    expect_equal "mode and owner" "750 1000" "$(machine_exec m3 shoal exec box -c main -- stat -c '%a %u' /data/site/run)"
    machine_exec m4 shoal cp box:/data/site "$dir/back" -c main
    expect_equal "there and back" "" "$(diff -r "$dir/site" "$dir/back" 2>&1)"
    # The copy would block on this FIFO if it read the container's iconv configuration (docs/adr/0072).
    # shellcheck disable=SC2016 # the shell in the container expands it
    machine_exec m1 shoal exec box -c other -- sh -c 'mkdir -p "$0" && mkfifo "$0/gconv-modules"' "/usr/lib/$(uname -m)-linux-gnu/gconv"
    machine_exec m5 timeout 30 shoal cp box:/etc/passwd "$dir" -c other
    expect_match "a file into a directory" "root" "$(cat "$dir/passwd")"
    expect_match "not there" "/none: No such file" "$(machine_exec m5 shoal cp box:/none "$dir" -c other 2>&1 || true)"
    expect_match "not allowed" "ermission denied" "$(machine_exec m5 shoal cp "$dir/passwd" box:/etc/passwd -c other 2>&1 || true)"
    machine_exec m1 shoal delete pod box
    then_clean
}

# The debugging tools come from a separate image, and the pod keeps running.
case_a_running_pod_is_looked_into() {
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: sealed}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - {name: main, image: shoal.example/busybox:1, command: [/bin/sh, -c, 'mkdir -p /tmp/www; echo inside >/tmp/www/index.html; exec httpd -f -p 127.0.0.1:80 -h /tmp/www']}
YAML
    machine_exec m1 shoal wait pod/sealed --for=condition=Ready --timeout=60s
    await_replication
    expect_soon 20 "its server listens" machine_exec m1 shoal exec sealed -- wget -qO- 127.0.0.1 </dev/null
    expect_equal "its network" "inside" "$(machine_exec m2 shoal debug sealed --image shoal.example/busybox:1 -- wget -qO- 127.0.0.1)"
    expect_equal "its files and processes" "inside" "$(machine_exec m3 shoal debug sealed --image shoal.example/busybox:1 --target main -- cat /proc/1/root/tmp/www/index.html)"
    _terminal m4 shoal debug -it sealed --image shoal.example/busybox:1 --target main >/dev/null <<'STEPS'
wait #
say ps; exit 3
wait httpd -f
end 3
STEPS
    expect_match "no such image" "nosuch" "$(machine_exec m5 shoal debug sealed --image shoal.example/nosuch:1 2>&1 || true)"
    kubectl_start "${KUBECTL:-}"
    await_replication
    expect_equal "seen anywhere" "debugger-1 debugger-2 debugger-3" "$(k m5 get pod sealed -o 'jsonpath={.status.ephemeralContainerStatuses[*].name}')"
    expect_equal "its own container is still meant" "inside" "$(machine_exec m2 shoal exec sealed cat /tmp/www/index.html)"
    expect_equal "what is piped in has an end" "piped" "$(echo 'echo piped' |
        machine_exec m3 timeout 30 shoal debug -i sealed --image shoal.example/busybox:1 -- sh)"
    expect_equal "the pod is as it was" "Running 0 true" "$(k m1 get pod sealed -o 'jsonpath={.status.phase} {.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].ready}')"
    machine_exec m1 shoal delete pod sealed
    then_clean
}

case_the_api_proxy_reaches_a_pod_and_nothing_else() {
    local name bytes=$MACHINES_DIR/shared/page pods=/api/v1/namespaces/default/pods
    given_cluster
    kubectl_start "${KUBECTL:-}"
    machine_exec m1 shoal apply -f - <<'YAML'
{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: plain}, handler: runc}
---
{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: sandbox}, handler: runsc}
---
apiVersion: v1
kind: Pod
metadata: {name: site}
spec:
  runtimeClassName: plain
  terminationGracePeriodSeconds: 0
  containers:
  - {name: main, image: shoal.example/busybox:1, command: [/bin/sh, -c, 'mkdir -p /tmp; httpd -p 127.0.0.1:81 -h /tmp;
      nc -ll -p 443 -e nc kubernetes.default 443 & exec httpd -f -h /tmp']}
---
apiVersion: v1
kind: Pod
metadata: {name: sandboxed}
spec:
  runtimeClassName: sandbox
  containers: [{name: main, image: shoal.example/busybox:1}]
YAML
    machine_exec m1 shoal wait pod/site --for=condition=Ready --timeout=60s
    await_replication
    expect_soon 20 "its server listens" machine_exec m1 shoal exec site -- nc 127.0.0.1 80 -e true </dev/null
    head -c 3000000 /dev/urandom >"$bytes"
    machine_exec m1 shoal exec -i site -- sh -c 'cat >/tmp/page' <"$bytes"
    for name in m1 m2; do
        expect_equal "$name" "$(sha256sum <"$bytes")" "$(k "$name" get --raw "$pods/site/proxy/page" | sha256sum)"
    done
    expect_match "its loopback" "connection refused" "$(k m2 get --raw "$pods/site:81/proxy/page" || true)"
    expect_soon_match 20 "TLS, which the pod passes to the API" "^ok" k m2 get --raw "$pods/https:site:443/proxy/livez"
    expect_match "no TLS" "ServiceUnavailable" "$(k m2 get --raw "$pods/https:site:80/proxy/page" || true)"
    expect_match "node metrics" 'pod="site"|node_cpu' "$(k m1 get --raw /api/v1/nodes/m2/proxy/metrics/cadvisor)"
    expect_soon 10 "an unknown handler" eval 'k m1 get pod sandboxed -o json | grep "no runtime for"'
    k m1 delete configmap kube-root-ca.crt --timeout=10s
    expect_match "the root CA" "BEGIN CERTIFICATE" "$(k m2 get configmap kube-root-ca.crt -o yaml)"
    machine_exec m1 shoal delete pod site sandboxed
    machine_exec m1 shoal delete runtimeclass plain sandbox
    then_clean
}
