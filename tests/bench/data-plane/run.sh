#!/usr/bin/env bash
# Measures what an application pays for running on Shoal, beside the bare host, nginx, HAProxy, dnsmasq and Docker:
#
#   tests/bench/data-plane/run.sh [TRIALS [SECONDS]]    the defaults are 3 trials of 2 s; `scripts/bench data-plane` runs it
#
# m1 runs the pods and all proxies, m2 keeps a volume's replica, m3 runs Docker, and m4 is the client. The systems take turns
# within each trial. A bystander on m1 (tests/lib/bystander.sh) runs throughout. Prints a Markdown table.
set -euo pipefail
here=$(dirname -- "$(realpath -- "$0")")
source "$here/../../../scripts/lib/common.sh"
source "$SHOAL_ROOT/scripts/lib/machines.sh"
source "$SHOAL_ROOT/scripts/lib/cluster.sh"
source "$SHOAL_ROOT/scripts/lib/packages.sh"
source "$SHOAL_ROOT/tests/lib/bystander.sh"
source "$SHOAL_ROOT/tests/lib/docker.sh"

declare -i trials=${1:-3} seconds=${2:-2}
LARGE_MB=200 LOG_MB=40 CONNECTIONS=500
peers=$SHOAL_CACHE/data-plane
declare -A plain_port=([Shoal]=80 [HAProxy]=8081 [nginx]=8082) tls_port=([Shoal]=443 [HAProxy]=8441 [nginx]=8442)
declare -A processes=([Shoal]=shoal-edge [HAProxy]=haproxy [nginx]=proxy-nginx [dnsmasq]=dnsmasq)

# ---- The systems

# peer PROGRAM: prints the command that runs an unpacked program.
peer() { echo "env LD_LIBRARY_PATH=$shared/peers$(dirname -- "$(host_loader)") $(compgen -G "$shared/peers/usr/*bin/$1")"; }
pod_ip() { machine_exec m1 shoal get pod "$1" -o 'jsonpath={.status.podIP}'; }

# backend_pod NAME STATUS
backend_pod() {
    sed "s/@STATUS@/$2/" "$here/backend.conf" >"$shared/backend-$2.conf"
    pod_on_m1 "$1" mixed "volumes: [{name: shared, hostPath: {path: $shared}}], containers: [{name: main, image: 'shoal.example/web:1',
        args: [-c, /shared/backend-$2.conf], volumeMounts: [{name: shared, mountPath: /shared}],
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}}]" | sed "s/labels: {/&name: $1, /"
}

# writer_pod NAME SIZE ANNOTATIONS: a PVC, and an idle pod that mounts it at /data.
writer_pod() {
    echo "---"
    echo "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: $1, annotations: {$3}},
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: $2}}}}"
    pod_on_m1 "$1" writer "volumes: [$(host_python_volumes), {name: data, persistentVolumeClaim: {claimName: $1}}],
        containers: [$(host_python_container main accept-streams '' '{name: data, mountPath: /host/data}')]"
}

start_shoal() {
    cluster_start 2
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    cluster_load_image "$SHOAL_CACHE/images/web-1.tar" m1
    bystander_start
    make_tls_secret web -newkey ec -pkeyopt ec_paramgen_curve:P-256
    {
        backend_pod web 200 && backend_pod good 200 && backend_pod bad 500
        expose_app web web | sed 's/selector: {app: web}/selector: {name: web}/'
        expose_app mixed
        writer_pod plain 1Gi '' && writer_pod replicated 2Gi 'shoal.dev/replicas: "1"'
    } | machine_exec m1 shoal apply -f -
    machine_exec m1 shoal wait --for=condition=Ready pod/{web,good,bad,plain,replicated} --timeout=180s
    node_port=$(machine_exec m1 shoal get service web -o 'jsonpath={.spec.ports[0].nodePort}')
    nameserver=$(machine_exec m1 shoal exec bystander -c idle -- sed -n 's/^nameserver //p' /etc/resolv.conf </dev/null)
}

# shellcheck disable=SC2046 # `peer` prints several words.
start_peers() {
    local file port
    for file in nginx.conf haproxy.cfg; do
        sed "s|@SHARED@|$shared|; s/@WEB@/$(pod_ip web):8080/; s/@GOOD@/$(pod_ip good):8080/; s/@BAD@/$(pod_ip bad):8080/" "$here/$file" >"$shared/$file"
    done
    ln "$shared"/peers/usr/sbin/{nginx,proxy-nginx} # The pods' processes are called nginx.
    machine_spawn m1 nginx $(peer proxy-nginx) -p /tmp -c "$shared/nginx.conf" -e stderr
    machine_spawn m1 haproxy $(peer haproxy) -db -f "$shared/haproxy.cfg"
    machine_spawn m1 dnsmasq $(peer dnsmasq) --keep-in-foreground --conf-file=/dev/null --no-resolv --pid-file= --user=root --port 5353 \
        --host-record=kubernetes.default.svc.cluster.local,10.96.0.1
    docker_start m3
    docker_exec m3 docker load <"$SHOAL_CACHE/images/busybox-1.tar"
    skopeo --insecure-policy copy -q "oci-archive:$SHOAL_CACHE/images/web-1.tar" "docker-archive:$shared/web.tar:shoal.example/web:1"
    docker_exec m3 docker load <"$shared/web.tar"
    docker_exec m3 docker run -d -p 8080:8080 -v "$shared:/shared" shoal.example/web:1 -c /shared/backend-200.conf
    for port in "${plain_port[@]}"; do await 30 machine_exec m4 curl -sf -H 'Host: web.test' "http://$address:$port/"; done
    await 30 machine_exec m4 curl -sf "http://$(machine_address m3):8080/"
}

# ---- Measuring

# cpu_us MACHINE PATTERN: prints the CPU time of all threads of the processes whose name matches.
cpu_us() {
    local pid
    for pid in $(machine_pids "$1"); do
        # shellcheck disable=SC2053 # It is a pattern.
        [[ $(cat "/proc/$pid/comm" 2>/dev/null) != $2 ]] || cat "/proc/$pid"/task/*/schedstat
    done | awk '{ ns += $1 } END { printf "%.0f", ns / 1000 }'
}

# sample MEASUREMENT UNIT SYSTEM COMMAND...: records the number that the command prints, and the bystander's delays meanwhile.
sample() {
    local began=$EPOCHREALTIME value
    value=$("${@:4}") || die "$1 with $3 failed"
    sleep 0.3 # The bystander records a delay when it has ended.
    printf '%s\t%s\t%s\t%s\t%s\n' "$1" "$2" "$3" "$value" "$(bystander_delays "$began" | xargs | tr ' ' '\t')" >>"$shared/samples"
}

# cpu_per MACHINE PATTERN FACTOR COMMAND...: prints FACTOR times the CPU microseconds for each unit that the command counts.
cpu_per() {
    local before count
    before=$(cpu_us "$1" "$2")
    count=$("${@:4}") || return
    awk "BEGIN { print ($(cpu_us "$1" "$2") - $before) * $3 / $count }"
}

# h2load_statuses SCHEME ADDRESS:PORT HOST/PATH OPTION...: prints the numbers of 2xx and of 5xx responses.
h2load_statuses() {
    # shellcheck disable=SC2046
    machine_exec m4 $(peer h2load) --connect-to "$2" "${@:4}" "$1://$3" | awk '/^status codes:/ { print $3, $9 }'
}
successes() { h2load_statuses "$@" | awk '{ print $1 } END { exit !($1 > 0 && $2 == 0) }'; }
rate() { successes http "$1" web.test/ --h1 -c 32 -D "$seconds" | awk "{ print \$1 / $seconds }"; }
failed_percent() { h2load_statuses http "$1" mixed.test/ --h1 -c 32 -D "$seconds" | awk '{ print 100 * $2 / ($1 + $2) }'; }

measure_proxy() {
    local plain=$address:${plain_port[$1]} tls=$address:${tls_port[$1]} per_mb
    local -a cost=(cpu_per m1 "${processes[$1]}")
    per_mb=$(awk "BEGIN { print 0.001 / $LARGE_MB }")
    sample "Small request" "µs of CPU" "$1" "${cost[@]}" 1 successes http "$plain" web.test/ --h1 -c 32 -D "$seconds"
    sample "Small request over TLS" "µs of CPU" "$1" "${cost[@]}" 1 successes https "$tls" web.test/ --h1 -c 32 -D "$seconds"
    sample "Small request over HTTP/2" "µs of CPU" "$1" "${cost[@]}" 1 successes https "$tls" web.test/ -c 4 -m 8 -D "$seconds"
    sample "New connection" "µs of CPU" "$1" "${cost[@]}" 1 successes http "$plain" web.test/ --h1 -c "$CONNECTIONS" -n "$CONNECTIONS"
    sample "TLS handshake with P-256" "µs of CPU" "$1" "${cost[@]}" 1 successes https "$tls" web.test/ --h1 -c "$CONNECTIONS" -n "$CONNECTIONS"
    sample "Download" "ms of CPU per MB" "$1" "${cost[@]}" "$per_mb" successes http "$plain" web.test/large --h1 -n 2
    sample "Download over TLS" "ms of CPU per MB" "$1" "${cost[@]}" "$per_mb" successes https "$tls" web.test/large --h1 -n 2
    sample "Requests through the proxy" "per second" "$1" rate "$plain"
    sample "One of three pods returns 500" "% of requests that fail" "$1" failed_percent "$plain"
}

# lookups PORT: sends queries from a pod's network namespace, and prints how many were answered.
lookups() {
    # shellcheck disable=SC2046
    nsenter -t "$(container_pids m1 | awk 'NR == 1 { print $1 }')" -n $(peer dnsperf) -s "$nameserver" -p "$1" -l "$seconds" -q 20 \
        -d "$shared/queries" | awk '/Queries completed/ { print $3 }'
}

# These run a container that logs LOG_MB in lines of 100 bytes, and print that size.
log_script="yes $(printf %099d 0) | head -n $((LOG_MB * 10000))"
log_with_Docker() { docker_exec m3 docker wait "$(docker_exec m3 docker run -d shoal.example/busybox:1 sh -c "$log_script")" >/dev/null && echo "$LOG_MB"; }
log_with_Shoal() {
    pod_on_m1 talker talker "restartPolicy: Never, containers: [{name: main, image: 'shoal.example/busybox:1', command: [sh, -c, '$log_script']}]" |
        machine_exec m1 shoal apply -f - >/dev/null
    machine_exec m1 shoal wait '--for=jsonpath={.status.phase}=Succeeded' pod/talker --timeout=120s >/dev/null
    machine_exec m1 shoal delete pod talker >/dev/null && echo "$LOG_MB"
}
per_second() {
    local began=$EPOCHREALTIME count
    count=$("$@") || return
    awk "BEGIN { print $count / ($EPOCHREALTIME - $began) }"
}

flushes_in() { machine_exec m1 shoal exec "$1" -- chroot /host /usr/bin/python3 -B /shared/bystander.py flushes /data </dev/null; }

run_trial() {
    local system volume
    for system in Shoal nginx HAProxy; do measure_proxy "$system"; done
    sample "Requests to a published port" "per second" Shoal rate "$address:$node_port"
    sample "Requests to a published port" "per second" Docker rate "$(machine_address m3):8080"
    sample "Requests to a published port" "per second" "bare host" rate "$address:8083"
    sample "DNS query" "µs of CPU" Shoal cpu_per m1 shoal-edge 1 lookups 53
    sample "DNS query" "µs of CPU" dnsmasq cpu_per m1 dnsmasq 1 lookups 5353
    sample "Log collection" "ms of CPU per MB" Shoal cpu_per m1 'shoal*' 0.001 log_with_Shoal
    sample "Log collection" "ms of CPU per MB" Docker cpu_per m3 'dockerd' 0.001 log_with_Docker
    for system in Shoal Docker; do sample "Log output of one container" "MB per second" "$system" per_second "log_with_$system"; done
    for volume in plain replicated; do
        sample "Write and \`fdatasync\` on a $volume volume" µs Shoal flushes_in "$volume"
        sample "Write and \`fdatasync\` on a $volume volume" µs "bare host" python3 -B "$shared/bystander.py" flushes "$shared"
    done
}

need_root
[[ -x $SHOAL_BIN ]] || die "$SHOAL_BIN is not there"
ulimit -n "$(ulimit -Hn)"
"$SHOAL_ROOT/scripts/build-web-image" >&2
[[ -x $peers/usr/bin/dnsperf ]] || packages_unpack_with_libraries "$peers" nginx haproxy dnsmasq-base nghttp2-client dnsperf >&2
docker_fetch >&2
machines_begin data-plane
machines_make 4
shared=$MACHINES_DIR/shared address=$(machine_address m1)
cp -r -- "$peers" "$shared/peers"
echo kubernetes.default.svc.cluster.local A >"$shared/queries"
head -c "${LARGE_MB}MB" /dev/zero >"$shared/large"
start_shoal >&2
start_peers >&2
for ((trial = 0; trial < trials; trial++)); do run_trial; done
python3 -B "$here/report.py" <"$shared/samples"
say
say "States of the bystander in which it was not ready, or had restarted: $(bystander_harm | wc -l)."
