# shellcheck shell=bash
# A simulated NVIDIA driver on a test machine: its files under /proc, its libraries and nvidia-smi. The device files that
# containers get cannot be opened. Source it after scripts/lib/cluster.sh.

GPU_DRIVER=580.65.06
GPU_LIBRARIES=/var/lib/nvidia/lib64

# gpu_install MACHINE: installs the driver, without GPUs. nvidia-smi adds a line to the machine's /run/gpu/calls,
# hangs while /run/gpu/hang exists, and prints /run/gpu/smi. tests/unit/node/device has more of the outputs that users have seen.
gpu_install() {
    machine_exec "$1" sh -es <<SCRIPT
mkdir -p /run/gpu/bin $GPU_LIBRARIES
printf 'Character devices:\n195 nvidia\n509 nvidia-uvm\n' >/run/gpu/devices
cat >/run/gpu/bin/nvidia-smi <<'PROGRAM'
#!/bin/sh
{ echo >>/run/gpu/calls; } 2>/dev/null
while [ -e /run/gpu/hang ]; do sleep 0.2; done
[ -e /run/gpu/smi ] || { echo "NVIDIA-SMI $GPU_DRIVER"; exit 0; }
grep . /run/gpu/smi || { echo "No devices were found"; exit 6; }
PROGRAM
chmod +x /run/gpu/bin/nvidia-smi
mount --bind /run/gpu/devices /proc/devices
mount -t overlay -o lowerdir=/run/gpu/bin:/usr/bin driver /usr/bin
mount -t tmpfs driver /proc/driver
mkdir -p /proc/driver/nvidia/gpus
echo 'NVRM version: NVIDIA UNIX x86_64 Kernel Module  $GPU_DRIVER  Sun Jul 27 2025' >/proc/driver/nvidia/version
touch $GPU_LIBRARIES/libcuda.so.$GPU_DRIVER
ln -s libcuda.so.$GPU_DRIVER $GPU_LIBRARIES/libcuda.so.1
SCRIPT
}

# gpu_plug MACHINE BUS MINOR: adds the GPU GPU-BUS at the PCI address 0000:BUS:00.0.
gpu_plug() {
    machine_exec "$1" sh -ec "cd /proc/driver/nvidia/gpus; mkdir -p 0000:$2:00.0
        printf 'Model: \t NVIDIA A100\nGPU UUID: \t GPU-$2\nDevice Minor: \t $3\n' >0000:$2:00.0/information"
}

# gpu_report MACHINE [BUS:MIB]...: has nvidia-smi list these GPUs. It omits the others, as it does those that fail to initialize.
gpu_report() {
    local gpu
    for gpu in "${@:2}"; do echo "00000000:${gpu%:*}:00.0, 0, 0, ${gpu#*:}, Disabled"; done |
        machine_exec "$1" sh -c 'cat >/run/gpu/smi.new && mv /run/gpu/smi.new /run/gpu/smi'
}

# gpu_rescan MACHINE: restarts the agent, which is faster than waiting for its next scan.
gpu_rescan() {
    machine_signal "$1" agent KILL
    cluster_agent_start "$1"
    cluster_await_members "$1" "$CLUSTER_SIZE"
}

gpu_uninstall() {
    machine_exec "$1" sh -ec 'umount --lazy /proc/driver /proc/devices /usr/bin; rm -r /run/gpu /var/lib/nvidia'
    gpu_rescan "$1"
}

# gpu_count VIA MACHINE: prints how many GPUs the node offers.
gpu_count() { machine_exec "$1" shoal get node "$2" -o json | jq -r '.status.allocatable["nvidia.com/gpu"] // 0'; }
