# shellcheck shell=bash
# boot.sh ROLE: acts as the service manager of one machine. The files that bench.py prepared are next to this script,
# and the programs are on the machine's disk.
set -euo pipefail
shared=$(dirname -- "$0")
disk=/var/lib/shoal
export PATH=$disk/bin:$PATH
number=${MACHINE#m}
# shellcheck source=/dev/null
source "$shared/settings"
read -ra servers <<<"${SERVERS:?}"
# No server fails, so each worker keeps to one of them. A load balancer would only add work.
server=${servers[number % ${#servers[@]}]}

address() { printf '10.77.0.%d' $((10 + ${1#m})); }

start() { "$@" & }
until_works() { until "$@" >/dev/null 2>&1; do sleep 0.05; done; }

# A machine's root file system is a small tmpfs, so large directories are stored on its disk.
on_disk() {
    local path
    for path in "$@"; do
        mkdir -p "$path" "$disk/peer$path"
        mount --bind "$disk/peer$path" "$path"
    done
}

# The kubelet would change these sysctls for the whole host. Show it the values that it expects instead.
spare_the_host() {
    local name value
    while read -r name value; do
        echo "$value" >"/run/sysctl-${name//\//-}"
        mount --bind "/run/sysctl-${name//\//-}" "/proc/sys/$name"
    done <<'VALUES'
vm/overcommit_memory 1
vm/panic_on_oom 0
kernel/panic 10
kernel/panic_on_oops 1
kernel/keys/root_maxkeys 1000000
kernel/keys/root_maxbytes 25000000
VALUES
}

like_a_distribution() {
    ln -sfn /run /var/run
    printf '%032x\n' "$number" >/etc/machine-id
    printf 'nameserver 127.0.0.53\n' >/etc/resolv.conf
    printf 'ID=debian\nPRETTY_NAME="A machine of namespaces"\n' >/etc/os-release
    ln -sfn /proc/self/mounts /etc/mtab
    spare_the_host
    mount --make-rshared /
}

shoal_agent() {
    local -a join=()
    if [[ $MACHINE != m2 ]]; then
        until [[ -s $shared/token ]]; do sleep 0.01; done
        install -m 600 "$shared/token" /etc/shoal/token
        join=(--join 10.77.0.12 --token-file /etc/shoal/token)
    fi
    # shellcheck disable=SC2086
    start shoal agent --name "$MACHINE" "${join[@]}" $SHOAL_AGENT_FLAGS "$@"
}

# Images would count as traffic of the join.
shoal_joiner() { shoal_agent --prefetch-budget 0; }

shoal_member() {
    shoal_agent
    until shoal get namespace default >/dev/null 2>&1; do sleep 0.01; done
    if [[ $MACHINE == m2 && ! -s $shared/token ]]; then
        shoal token >"$shared/token.new"
        mv "$shared/token.new" "$shared/token"
        shoal kubeconfig >"$shared/kubeconfig.new"
        mv "$shared/kubeconfig.new" "$shared/kubeconfig"
    fi
    shoal image load "$shared/web.tar"
}

# The topology is kubeadm's stacked one: an API server uses its own machine's etcd member, and serves that machine's
# controller manager and scheduler.
kubernetes_server() {
    local name members='' own
    # With the default of 10 s, a leader on a saturated host could miss a renewal and exit.
    local -a election=(--leader-elect-lease-duration 120s --leader-elect-renew-deadline 100s)
    ((${#servers[@]} > 1)) || election=(--leader-elect=false)
    own=$(address "$MACHINE")
    for name in "${servers[@]}"; do members+=,$name=http://$(address "$name"):2380; done
    like_a_distribution
    echo '127.0.0.1 kubernetes' >>/etc/hosts
    on_disk /var/lib/etcd
    start etcd --data-dir /var/lib/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
        --name "$MACHINE" --initial-cluster "${members#,}" --listen-metrics-urls "http://$own:2381" \
        --listen-peer-urls "http://$own:2380" --initial-advertise-peer-urls "http://$own:2380" \
        --experimental-watch-progress-notify-interval 5s
    until_works curl -sf http://127.0.0.1:2379/health
    # etcd before 3.4.31 does not support progress requests, so the size estimates would keep failing.
    start kube-apiserver --feature-gates SizeBasedListCostEstimate=false \
        --etcd-servers http://127.0.0.1:2379 --advertise-address "$own" --service-cluster-ip-range 10.96.0.0/16 \
        --tls-cert-file "$shared/server.crt" --tls-private-key-file "$shared/server.key" --token-auth-file "$shared/tokens.csv" \
        --authorization-mode Node,RBAC --enable-admission-plugins NodeRestriction \
        --service-account-issuer https://kubernetes.default.svc --service-account-key-file "$shared/accounts.key" \
        --service-account-signing-key-file "$shared/accounts.key"
    until_works curl -sfk https://127.0.0.1:6443/readyz
    start kube-controller-manager "${election[@]}" --kubeconfig "$shared/controller-manager.conf" --use-service-account-credentials \
        --service-account-private-key-file "$shared/accounts.key" --root-ca-file "$shared/server.crt" \
        ${KUBE_QPS:+--kube-api-qps $KUBE_QPS --kube-api-burst $((2 * KUBE_QPS))}
    start kube-scheduler "${election[@]}" --kubeconfig "$shared/scheduler.conf" \
        ${KUBE_QPS:+--kube-api-qps $KUBE_QPS --kube-api-burst $((2 * KUBE_QPS))}
}

kubernetes_worker() {
    local other
    like_a_distribution
    echo "$(address "$server") kubernetes" >>/etc/hosts
    on_disk /var/lib/containerd /var/lib/kubelet /var/log
    mkdir -p /etc/cni/net.d /etc/containerd
    cat >/etc/cni/net.d/10-pods.conflist <<JSON
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true,
  "ipam": {"type": "host-local", "ranges": [[{"subnet": "10.244.$number.0/24"}]]}}]}
JSON
    for other in 2 3 4; do
        ((other == number)) || ip route add "10.244.$other.0/24" via "10.77.0.$((10 + other))"
    done
    cat >/etc/containerd/config.toml <<TOML
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "bench.example/pause:1"
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "$disk/bin"
TOML
    # Disable disk eviction and image garbage collection, so that the host's disk usage does not affect the results.
    cat >/etc/kubelet.yaml <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
${KUBE_QPS:+kubeAPIQPS: $KUBE_QPS}
${KUBE_QPS:+kubeAPIBurst: $((2 * KUBE_QPS))}
YAML
    start containerd
    until_works test -S /run/containerd/containerd.sock
    ctr -n k8s.io images import "$shared/pause.tar"
    ctr -n k8s.io images import "$shared/web.tar"
    # If the kubelet started before the API server, it would lose time in its retry backoff.
    until_works curl -sfk https://kubernetes:6443/readyz
    start kubelet --config /etc/kubelet.yaml --kubeconfig "$shared/$MACHINE.conf"
    start kube-proxy --kubeconfig "$shared/proxy.conf" --cluster-cidr 10.244.0.0/16 --conntrack-max-per-core 0
}

# docker_engine [OPTION...]
docker_engine() {
    on_disk /var/lib/docker
    start dockerd --storage-driver overlay2 --exec-opt native.cgroupdriver=cgroupfs --host unix:///run/docker.sock "$@"
    until_works curl -sf --unix-socket /run/docker.sock http://docker/_ping
}

docker_load() {
    curl -sSf --unix-socket /run/docker.sock -H 'Content-Type: application/x-tar' --data-binary "@$shared/web.tar" http://docker/images/load
}

# hcl_addresses NAME...
hcl_addresses() {
    local name
    for name in "$@"; do printf '"%s", ' "$(address "$name")"; done
}

nomad_config() {
    like_a_distribution
    on_disk /var/lib/nomad
    cat >/etc/nomad.hcl <<HCL
data_dir = "/var/lib/nomad"
disable_update_check = true
$1
HCL
}

nomad_server() {
    # By default, a server that starts before the others would wait 30 s for its next attempt.
    nomad_config "server {
  enabled = true
  bootstrap_expect = ${#servers[@]}
  server_join {
    retry_join = [$(hcl_addresses "${servers[@]}")]
    retry_interval = \"1s\"
  }
}"
    start nomad agent -config /etc/nomad.hcl
}

nomad_worker() {
    # Skip the cloud metadata queries, which would each time out. The exec driver's chroot has the same contents as the
    # image, instead of a copy of /usr.
    nomad_config "client {
  enabled = true
  servers = [$(hcl_addresses "${servers[@]}")]
  cpu_total_compute = $((2000 * $(nproc)))
  options = { \"fingerprint.denylist\" = \"env_aws,env_gce,env_azure,env_digitalocean\" }
  chroot_env { \"$disk/bin/busybox\" = \"/bin/busybox\" }
}
plugin \"docker\" {
  config {
    gc { image = false }
  }
}
plugin \"raw_exec\" {
  config { enabled = true }
}"
    if [[ $NOMAD_DRIVER == docker ]]; then
        docker_engine
        docker_load
    fi
    until_works curl -sf "http://$server:4646/v1/jobs"
    start nomad agent -config /etc/nomad.hcl
}

swarm_engine() {
    like_a_distribution
    docker_engine --host "tcp://$(address "$MACHINE"):2375" --tls=false
}

# swarm_join ROLE [OPTION...]: after a reboot, the engine rejoins by itself.
swarm_join() {
    [[ ! -e /var/lib/docker/swarm/state.json ]] || return 0
    until [[ -s $shared/$1-token ]]; do sleep 0.01; done
    docker swarm join --token "$(<"$shared/$1-token")" "${@:2}" "$(address m1)"
}

# Docker's administration guide recommends managers that run no tasks.
swarm_manager() {
    local role
    swarm_engine
    if [[ $MACHINE != m1 ]]; then
        swarm_join manager --availability drain
        return
    fi
    docker swarm init --advertise-addr "$(address m1)" --availability drain
    for role in manager worker; do
        docker swarm join-token --quiet $role >"$shared/token.new"
        mv "$shared/token.new" "$shared/$role-token"
    done
}

swarm_worker() {
    swarm_engine
    docker_load
    swarm_join worker
}

"$1"
: >"$shared/booted-$MACHINE"
wait
