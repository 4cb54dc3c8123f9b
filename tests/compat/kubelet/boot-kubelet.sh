# shellcheck shell=bash
# Runs containerd and a kubelet on a test machine: boot-kubelet.sh IMAGE_ARCHIVE [KUBELET_FLAG...].
set -euo pipefail
disk=/var/lib/shoal
export PATH=$disk/bin:$PATH

# The machine's root is a small tmpfs.
for path in /var/lib/containerd /var/lib/kubelet; do
    mkdir -p "$path" "$disk/${path##*/}"
    mount --bind "$disk/${path##*/}" "$path"
done
# The kubelet would change these settings of the host's kernel, so show it the values that it wants.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
done
mount --make-rshared /
ln -s /run /var/run
ln -s /proc/self/mounts /etc/mtab
printf '%032d\n' 2 >/etc/machine-id
echo 'ID=debian' >/etc/os-release

mkdir -p /etc/cni/net.d /etc/containerd /run/manifests
cat >/etc/cni/net.d/pods.conflist <<'JSON'
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}]}
JSON
cat >/etc/containerd/config.toml <<TOML
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "shoal.example/pause:1"
restrict_oom_score_adj = true
cni.bin_dir = "$disk/bin"
TOML
cat >/etc/kubelet.yaml <<'YAML'
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
staticPodPath: /run/manifests
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
address: 127.0.0.1
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
seccompDefault: true
makeIPTablesUtilChains: false
evictionHard: {memory.available: 10Mi}
imageGCHighThresholdPercent: 100
YAML

containerd &
until [[ -S /run/containerd/containerd.sock ]]; do sleep 0.1; done
ctr -n k8s.io images import "$1"
exec kubelet --config /etc/kubelet.yaml "${@:2}"
