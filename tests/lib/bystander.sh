# shellcheck shell=bash
# A healthy pod on m1 that measures what the load of its neighbors costs it: the delay of its DNS lookups and of
# `shoal exec`, and the results of its probes. Source it after scripts/lib/cluster.sh. bystander.py has the programs.

# host_python_container NAME ARGUMENTS [FIELDS [MOUNT]]: prints a container that runs bystander.py with the machine's Python.
# Its pod needs `host_python_volumes`. The arguments pass through a shell.
host_python_container() {
    echo "{name: $1, image: 'shoal.example/busybox:1', volumeMounts: [{name: usr, mountPath: /host/usr, readOnly: true}," \
        "{name: shared, mountPath: /host/shared}, ${4:-}], command: [sh, -c, 'ln -sf usr/lib usr/lib64 /host/;" \
        "exec chroot /host /usr/bin/python3 -B /shared/bystander.py $2'], ${3:-}}"
}
host_python_volumes() { echo "{name: usr, hostPath: {path: /usr}}, {name: shared, hostPath: {path: $MACHINES_DIR/shared}}"; }

# pod_on_m1 NAME APP SPEC: prints a Pod. SPEC has its containers and volumes.
pod_on_m1() {
    echo "---"
    echo "{apiVersion: v1, kind: Pod, metadata: {name: $1, labels: {app: $2}}, spec: {nodeName: m1, terminationGracePeriodSeconds: 0, $3}}"
}

# expose_app APP [TLS_SECRET]: prints a Service for port 8080, and an Ingress for APP.test that does not redirect.
expose_app() {
    cat <<YAML
---
{apiVersion: v1, kind: Service, metadata: {name: $1}, spec: {type: NodePort, selector: {app: $1}, ports: [{port: 8080}]}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: $1, annotations: {nginx.ingress.kubernetes.io/ssl-redirect: "false"}}
spec:
  ${2:+"tls: [{hosts: [$1.test], secretName: $2}]"}
  rules: [{host: $1.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: $1, port: {number: 8080}}}}]}}]
YAML
}

# make_tls_secret APP KEY_OPTION...: creates the Secret APP, and shared/APP.pem with the same certificate and key.
make_tls_secret() {
    local at=$MACHINES_DIR/shared/$1
    openssl req -x509 "${@:2}" -nodes -keyout "$at.key" -out "$at.crt" -subj "/CN=$1.test" -addext "subjectAltName=DNS:$1.test" 2>/dev/null
    cat -- "$at.crt" "$at.key" >"$at.pem"
    machine_exec m1 shoal create secret tls "$1" --cert "$at.crt" --key "$at.key"
}

# Each kind of probe runs every second, with the default timeout of one second and the default threshold of three failures.
bystander_start() {
    local requests='resources: {requests: {cpu: 100m}}' every='periodSeconds: 1' started='startupProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, failureThreshold: 120}'
    cp -- "$SHOAL_ROOT/tests/lib/bystander.py" "$MACHINES_DIR/shared/"
    # shellcheck disable=SC2016 # The pod expands it.
    pod_on_m1 bystander bystander "volumes: [$(host_python_volumes)], containers: [
        $(host_python_container server 'serve /shared $(sed -n "s/^nameserver //p" /etc/resolv.conf)' "$requests, $started,
            livenessProbe: {httpGet: {port: 8080}, $every}, readinessProbe: {grpc: {port: 8080}, $every}"),
        {name: idle, image: 'shoal.example/busybox:1', command: [sleep, '1000000'], $requests, $started,
            livenessProbe: {exec: {command: ['true']}, $every}, readinessProbe: {tcpSocket: {port: 8080}, $every}}]" |
        machine_exec m1 shoal apply -f -
    machine_exec m1 shoal wait --for=condition=Ready pod/bystander --timeout=120s
    machine_spawn m1 readiness shoal get pod bystander --watch --no-headers
    machine_spawn m1 execs python3 -B "$MACHINES_DIR/shared/bystander.py" execs "$MACHINES_DIR/shared"
}

# bystander_delays SINCE: prints the 99th percentile and the maximum of its lookups, and then of `shoal exec`, in ms. SINCE is a
# Unix time.
bystander_delays() { python3 -B "$SHOAL_ROOT/tests/lib/bystander.py" report "$MACHINES_DIR/shared" "$1"; }

# Prints each state that a watch has shown in which a container was not ready, or had restarted.
bystander_harm() {
    machine_spawned m1 readiness || echo "the watch has ended"
    awk '$2 != "2/2" || $4 != 0' "$(machine_log m1 readiness)"
}
