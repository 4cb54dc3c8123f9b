# shellcheck shell=bash
# The latency benchmark of scripts/bench.

# latency_pipeline STEPS: the steps record the clock that all machines share, in hundredths of a second.
latency_pipeline() {
    local -i i
    printf '%s\n' 'apiVersion: shoal.dev/v1' 'kind: Pipeline' 'metadata: {name: chain}' 'spec:' '  steps:'
    for ((i = 1; i <= $1; i++)); do
        printf '%s\n' "  - name: s$i" "    after: [$( ((i == 1)) || printf 's%d' $((i - 1)))]" '    template:' '      spec:' \
            '        containers:' '        - name: main' '          image: shoal.example/busybox:1' \
            "          command: [sh, -c, 'read -r began _ </proc/uptime; read -r ends _ </proc/uptime; echo \"$i \$began \$ends\"']"
    done
}

# latency_of_steps TRIALS: prints the seconds from the exit of each step to the start of the next.
latency_of_steps() {
    latency_pipeline $(($1 + 1)) | machine_exec m1 shoal apply -f - >/dev/null
    machine_exec m1 shoal pipeline run chain --name one --wait >/dev/null
    machine_exec m1 shoal logs pipelinerun/one | sort -V | awk 'NR > 1 { print $(NF - 1) - before } { before = $NF }'
}

# latency_of_route TRIALS MANIFEST COMMAND: prints the seconds from each apply on m1 until the shell command succeeds on m2.
# In both, @ stands for a port number that differs in each trial.
latency_of_route() {
    local -i port since
    for ((port = 30001; port <= 30000 + $1; port++)); do
        since=$(now_us)
        machine_exec m1 shoal apply -f - <<<"${2//@/$port}" >/dev/null
        machine_exec m2 timeout 30 sh -c "until ${3//@/$port}; do sleep 0.005; done" >/dev/null || die "timed out: $3"
        say "$(seconds "$since" "$(now_us)")"
    done
}

bench_latency() {
    local server
    step "latency: $1 trials on $CLUSTER_SIZE machines"
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    machine_exec m1 shoal create deployment web --image shoal.example/web:1 >/dev/null
    await_ready m1 1
    server=$(machine_exec m2 ip -4 -o address show shoal0 | sed 's/.*inet \([0-9.]*\).*/\1/')
    heading "seconds"
    latency_of_route "$1" '{apiVersion: v1, kind: Service, metadata: {name: s@},
        spec: {type: NodePort, selector: {app: web}, ports: [{port: 8080, nodePort: @}]}}' \
        'curl -sf http://m3:@/' | figures "new Service responds" "max <= 5"
    latency_of_route "$1" '{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: i@}, spec: {rules: [{host: i@.example,
        http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: s@, port: {number: 8080}}}}]}}]}}' \
        'curl -sf -H "Host: i@.example" http://m3/' | figures "new Ingress responds" "max <= 5"
    latency_of_route "$1" '{apiVersion: v1, kind: Service, metadata: {name: d@}, spec: {ports: [{port: 80}]}}' \
        "busybox nslookup -type=a d@.default.svc.cluster.local $server" | figures "new name resolves" "max <= 5"
    latency_of_steps "$1" | figures "between the steps of a pipeline" "< 1"
}
