# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# Devices that pods request by name. Harmless kernel devices simulate GPUs.

# Gives a machine two devices, both of which read as endless zeros.
accelerators() {
    jq -n '{cdiVersion: "0.6.0", kind: "example.com/gpu", containerEdits: {env: ["ACCELERATED=yes"]},
        devices: [range(2) | {name: "gpu-\(.)", containerEdits: {
            deviceNodes: [{path: "/dev/accel/\(.)", type: "c", major: 1, minor: (5 + 2 * .)}]}}]}'
}
accelerated_pods() {
    cat <<'YAML'
apiVersion: apps/v1
kind: Deployment
metadata: {name: train}
spec:
  replicas: 4
  selector: {matchLabels: {app: train}}
  template:
    metadata: {labels: {app: train}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: main
        image: shoal.example/busybox:1
        command: [sleep, '3600']
        resources: {limits: {example.com/gpu: 1}}
YAML
}
# Prints node/device for each Ready pod.
accelerators_used() {
    local pod node
    while read -r pod node; do
        printf '%s/%s\n' "$node" "$(machine_exec m1 shoal exec "$pod" -- sh -c 'ls /dev/accel; echo "$ACCELERATED"' | tr '\n' ' ')"
    done < <(pods m1 '.items[] | select(ready) | .metadata.name + " " + .spec.nodeName') | sort
}

case_each_pod_has_devices_of_its_own() {
    local n used
    given_cluster
    for n in 2 3; do accelerators | machine_exec "m$n" sh -c 'mkdir -p /run/cdi && cat > /run/cdi/gpu.json'; done
    accelerated_pods | machine_exec m1 shoal apply -f -
    await_ready m4 4
    await_replication
    used=$(accelerators_used)
    expect_equal "the devices of four pods" $'m2/0 yes \nm2/1 yes \nm3/0 yes \nm3/1 yes ' "$used"
    expect_match "describe tells which" 'Devices: +example.com/gpu gpu-[01]' "$(machine_exec m5 shoal describe pods)"
    machine_exec m1 shoal scale deployment train --replicas 5
    expect_soon 10 "the fifth waits and says why" eval 'machine_exec m5 shoal status | grep "not enough example.com/gpu"'
    # The next pod gets the released device, even if the agent has restarted since it was allocated.
    machine_signal m2 agent KILL
    cluster_agent_start m2
    machine_exec m1 shoal scale deployment train --replicas 4
    machine_exec m1 shoal delete "$(pods m1 '[.items[] | select(.spec.nodeName == "m2")][0] | "pod/" + .metadata.name')"
    expect_soon 15 "four again" eval '[[ $(pods_ready m1) == 4 && $(pods_count m1) == 4 ]]'
    expect_equal "the devices afterwards" "$used" "$(accelerators_used)"
    # With time slicing, two pods share each device of m2. Its running pods keep whole devices until they are replaced.
    machine_signal m2 agent KILL
    machine_agent_start m2 "${CLUSTER_FLAGS[@]}" --time-slicing example.com/gpu=2
    cluster_await_agent m2
    machine_exec m1 shoal scale deployment train --replicas 0
    await_no_pods m1
    machine_exec m1 shoal scale deployment train --replicas 6
    await_ready m4 6
    await_replication
    expect_equal "the devices of six pods" $'m2/0 yes \nm2/0 yes \nm2/1 yes \nm2/1 yes \nm3/0 yes \nm3/1 yes ' "$(accelerators_used)"
    machine_signal m2 agent KILL
    cluster_agent_start m2
    for n in 2 3; do machine_exec "m$n" rm -r /run/cdi; done
    machine_exec m1 shoal delete deployment train
    then_clean
}

# gpu_job NAME FAILURES: a Job whose first FAILURES pods fail. A sidecar, which outlives the main container, holds a lock on
# the node. It takes its time in the Jobs that fail, so that their GPU is released late.
gpu_job() {
    cat <<YAML
---
apiVersion: batch/v1
kind: Job
metadata: {name: $1}
spec:
  template:
    spec:
      restartPolicy: Never
      runtimeClassName: nvidia
      volumes: [{name: gpu, hostPath: {path: /run/gpu}}]
      initContainers:
      - name: lock
        image: shoal.example/busybox:1
        restartPolicy: Always
        volumeMounts: [{name: gpu, mountPath: /gpu}]
        command: [sh, -c]
        args:
        - |
          trap 'sleep 0.$(($2 * 4))5; rmdir /gpu/lock; exit' TERM
          mkdir /gpu/lock || echo shared >>/gpu/uses
          touch /dev/shm/locked
          sleep 3600 & wait
      containers:
      - name: main
        image: shoal.example/busybox:1
        volumeMounts: [{name: gpu, mountPath: /gpu}]
        resources: {limits: {nvidia.com/gpu: 1}}
        command: [sh, -c]
        args:
        - |
          until [ -e /dev/shm/locked ]; do sleep 0.02; done
          echo $1 /dev/nvidia[0-9] \$NVIDIA_VISIBLE_DEVICES >>/gpu/uses
          while [ -e /gpu/hold-$1 ]; do sleep 0.05; done
          [ \$(grep -c '^$1 ' /gpu/uses) -gt $2 ]
YAML
}
gpu_uses() { machine_exec m2 cat /run/gpu/uses; }

case_twenty_jobs_use_one_gpu_in_turn() {
    local n
    given_cluster
    gpu_install m2
    gpu_plug m2 3b 0
    gpu_rescan m2
    # These are retried after 10 s, while the others run.
    for n in 01 02; do gpu_job "job$n" 1; done | machine_exec m2 shoal apply -f -
    expect_soon 20 "two failures" eval '[[ $(pods m2 "[.items[] | select(.status.phase == \"Failed\")] | length") -ge 2 ]]'
    # The agent restarts while one pod holds the GPU, some have finished, and the others wait.
    machine_exec m2 touch /run/gpu/hold-job03
    gpu_job job03 0 | machine_exec m2 shoal apply -f -
    expect_soon 20 "the third Job runs" eval '[[ $(gpu_uses) == *job03* ]]'
    for n in {04..20}; do gpu_job "job$n" 0; done | machine_exec m2 shoal apply -f -
    gpu_rescan m2
    machine_exec m2 rm /run/gpu/hold-job03
    machine_exec m2 shoal wait job/job{01..20} --for=condition=Complete --timeout=90s
    expect_equal "the uses of the GPU" "$(printf 'job%s /dev/nvidia0 GPU-3b\n' 01 01 02 {02..20})" "$(gpu_uses | sort)"
    machine_exec m2 shoal delete job job{01..20}
    then_clean
    gpu_uninstall m2
}

# gpu_pod NAME: a pod that prints its GPU, and keeps it.
gpu_pod() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [sh, -c, 'echo /dev/nvidia[0-9] \$SOURCE \$(cat /hooked 2>/dev/null); sleep 3600']
    resources: {limits: {nvidia.com/gpu: 1}}
YAML
}
status_mentions() { [[ $(machine_exec m1 shoal status) == *"$1"* ]]; }

# Each change takes up to 10 s to be noticed.
case_gpus_keep_their_holders_through_changes() {
    given_cluster
    gpu_install m2
    gpu_plug m2 3b 0
    gpu_plug m2 4c 1
    gpu_rescan m2
    gpu_pod first
    await_ready m1 1
    # A CDI file takes over, and gives the GPUs other names.
    jq -n '{cdiVersion: "0.6.0", kind: "nvidia.com/gpu",
        containerEdits: {env: ["SOURCE=cdi"], hooks: [{hookName: "createContainer", path: "/bin/sh",
            args: ["sh", "-c", "echo hooked >$(jq -r .root.path $(jq -r .bundle)/config.json)/hooked"]}]},
        devices: [range(2) | {name: "\(.)", containerEdits: {deviceNodes: [{path: "/dev/nvidia\(.)", type: "c", major: 195, minor: .}]}}]}' |
        machine_exec m2 sh -c 'mkdir -p /run/cdi && cat >/run/cdi/nvidia.json'
    machine_exec m2 sh -c 'echo "Unable to determine the device handle for GPU0000:4C:00.0: Unknown Error" >/run/gpu/smi'
    expect_soon 30 "status names the failed GPU" status_mentions "nvidia.com/gpu 1 is unavailable: nvidia-smi"
    expect_soon 5 "one GPU is offered" eval '[[ $(gpu_count m1 m2) == 1 ]]'
    gpu_pod second
    gpu_report m2 3B:81920 4C:81920
    await_ready m1 2
    expect_equal "the node with the GPUs' labels" node/m2 \
        "$(machine_exec m2 shoal get nodes -o name -l nvidia.com/gpu.product=NVIDIA-A100,nvidia.com/gpu.memory=81920,nvidia.com/gpu.count=2)"
    expect_log "the first pod's GPU" '^/dev/nvidia0;$' m1 first
    expect_soon 5 "the second pod's GPU" eval '[[ $(machine_exec m1 shoal logs second) == "/dev/nvidia1 cdi hooked" ]]'
    machine_exec m1 shoal delete pod first second
    machine_exec m2 rm -r /run/cdi /proc/driver/nvidia/gpus/0000:3b:00.0
    expect_soon 30 "status names the missing GPU" status_mentions "0000:3b:00.0 is unavailable: it has disappeared"
    gpu_pod third
    expect_soon 15 "the remaining GPU is used" eval '[[ $(machine_exec m1 shoal logs third) == /dev/nvidia1 ]]'
    machine_exec m1 shoal delete pod third
    then_clean
    gpu_uninstall m2
}

# small_pod NAME GIB [NAMESPACE]
small_pod() {
    machine_exec m1 shoal apply -n "${3:-default}" -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [sh, -c, 'echo \$NVIDIA_VISIBLE_DEVICES; exec sleep 3600']
    resources: {limits: {nvidia.com/gpu: 1, shoal.dev/gpu-memory: $2Gi}}
YAML
}
expect_gpu() { expect_soon_equal 30 "the GPU of $1" "$2" machine_exec m1 shoal logs "$1"; }

case_small_pods_share_a_gpu_by_memory() {
    given_cluster
    gpu_install m2
    gpu_plug m2 3b 0
    gpu_plug m2 4c 1
    gpu_report m2 3B:24576 4C:24576
    gpu_rescan m2
    small_pod a 14
    expect_gpu a GPU-3b
    small_pod b 16
    expect_gpu b GPU-4c
    gpu_rescan m2
    small_pod c 8
    expect_gpu c GPU-4c
    # The node has 10 GiB left, but on a GPU that belongs to another namespace.
    small_pod d 1 kube-public
    small_pod e 10
    expect_gpu e GPU-3b
    machine_exec m1 shoal delete pod a c
    small_pod f 15
    expect_soon 10 "the reason of the pod that fits on neither GPU" status_mentions "not enough nvidia.com/gpu"
    expect_equal "the pods that wait" $'pod/f\npod/d' "$(machine_exec m1 shoal get pods -A -o name --field-selector status.phase=Pending)"
    machine_exec m1 shoal delete pod f e
    expect_soon_equal 30 "the GPU of d" GPU-3b machine_exec m1 shoal logs -n kube-public d
    machine_exec m1 shoal delete pod -n kube-public d
    machine_exec m1 shoal delete pod b
    then_clean
    gpu_uninstall m2
}

# named_pod NAME IDS
named_pod() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1, annotations: {shoal.dev/gpu-ids: '$2'}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [sh, -c, 'echo \$NVIDIA_VISIBLE_DEVICES; exec sleep 3600']
    resources: {limits: {nvidia.com/gpu: 1}}
YAML
}

case_unequal_gpus_are_chosen_by_memory_and_index() {
    given_cluster
    gpu_install m2
    gpu_report m2 3B:2048 4C:24564 5D:24564
    gpu_plug m2 3b 2
    gpu_plug m2 4c 1
    gpu_plug m2 5d 0
    gpu_rescan m2
    named_pod named 1
    expect_gpu named GPU-4c
    gpu_rescan m2
    small_pod large 16
    expect_gpu large GPU-5d
    named_pod second GPU-4c
    expect_soon 10 "the reason of the pod whose GPU is taken" status_mentions "0 of the 1 that it can use are free"
    expect_match "describe" '0 +NVIDIA A100 +2048Mi +free +GPU-3b.*1 +NVIDIA A100 +24564Mi +allocated +GPU-4c' \
        "$(machine_exec m1 shoal describe node m2)"
    named_pod display 0
    expect_gpu display GPU-3b
    machine_exec m1 shoal delete pod named
    expect_gpu second GPU-4c
    machine_exec m1 shoal delete pod large second display
    then_clean
    gpu_uninstall m2
}

case_idle_gpus_are_checked_only_for_a_new_pod() {
    local calls
    given_cluster
    gpu_install m2
    gpu_report m2 3B:24564 4C:24564
    gpu_plug m2 3b 0
    gpu_plug m2 4c 1
    gpu_rescan m2
    expect_soon 15 "the first check" eval '[[ $(machine_exec m1 shoal describe node m2) == *24564Mi* ]]'
    calls=$(machine_exec m2 cat /run/gpu/calls | wc -l)
    gpu_report m2 4C:24564
    sleep 21 # Two scans.
    expect_equal "the runs of nvidia-smi" "$calls" "$(machine_exec m2 cat /run/gpu/calls | wc -l)"
    small_pod first 16
    expect_gpu first GPU-4c
    expect_soon 5 "status names the GPU" status_mentions "0000:3b:00.0 is unavailable: nvidia-smi does not list it"
    machine_exec m2 touch /run/gpu/hang
    gpu_rescan m2
    expect_match "the GPUs after a restart while nvidia-smi hangs" '0 +NVIDIA A100 +24564Mi +unavailable.*1 +NVIDIA A100 +24564Mi' \
        "$(machine_exec m2 shoal describe node m2)"
    machine_exec m2 rm /run/gpu/hang
    machine_exec m1 shoal delete pod first
    gpu_report m2 3B:24564 4C:24564
    expect_soon 60 "the repaired GPU is offered" eval '[[ $(gpu_count m1 m2) == 2 ]]'
    machine_exec m2 touch /run/gpu/hang
    sleep 11 # The last check is no longer current.
    small_pod second 16
    expect_gpu second GPU-3b
    machine_exec m2 rm /run/gpu/hang
    machine_exec m1 shoal delete pod second
    then_clean
    gpu_uninstall m2
}

case_a_reboot_may_renumber_the_gpus() {
    # shellcheck disable=SC2034 # Used in a condition.
    local expected=$'/dev/nvidia0 GPU-4c\n/dev/nvidia1 GPU-3b'
    given_disposable_cluster
    gpu_install m2
    gpu_plug m2 3b 0
    gpu_plug m2 4c 1
    gpu_rescan m2
    accelerated_pods | sed 's/replicas: 4/replicas: 2/; s|example.com/gpu|nvidia.com/gpu|' | machine_exec m1 shoal apply -f -
    await_ready m1 2
    # The agent starts before the driver is loaded.
    machine_power_off m2
    machine_power_on m2
    cluster_agent_start m2
    gpu_install m2
    gpu_plug m2 3b 1
    gpu_plug m2 4c 0
    expect_soon 60 "each pod has a GPU under its new number" eval '[[ $(for pod in $(pods m1 ".items[] | select(ready) | .metadata.name"); do
        machine_exec m1 shoal exec "$pod" -- sh -c "echo /dev/nvidia[0-9] \$NVIDIA_VISIBLE_DEVICES"; done | sort) == "$expected" ]]'
}

# queue_job NAME GPUS [PRIORITY_CLASS]: creates a Job that runs until it is deleted.
queue_job() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: batch/v1
kind: Job
metadata: {name: $1}
spec:
  template:
    spec:
      restartPolicy: Never
      priorityClassName: "${3:-}"
      terminationGracePeriodSeconds: 0
      containers:
      - {name: main, image: shoal.example/busybox:1, command: [sleep, '3600'], resources: {limits: {example.com/gpu: $2}}}
YAML
}
job_node() { pods m1 ".items[] | select(ready and .metadata.labels[\"job-name\"] == \"$1\") | .spec.nodeName"; }
job_runs() { [[ -n $(job_node "$1") ]]; }
queue_is() { [[ $(machine_exec "$1" shoal status -o json | jq -r '[.queue.items[].name] | join(" ")') == "$2" ]]; }

case_gpus_are_packed_and_jobs_wait_in_order() {
    local n job node report
    given_cluster
    for n in 2 3 4; do accelerators | machine_exec "m$n" sh -c 'mkdir -p /run/cdi && cat >/run/cdi/gpu.json'; done
    machine_exec m1 shoal apply -f - <<<'{"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass",
        "metadata": {"name": "urgent"}, "value": 10, "preemptionPolicy": "Never"}'
    expect_soon 20 "three nodes have GPUs" eval '[[ $(machine_exec m1 shoal status | grep -c " 0/2$") == 3 ]]'
    for job in a:1 b:1 c:1 whole:2; do
        queue_job "${job%:*}" "${job#*:}"
        expect_soon 20 "$job runs" job_runs "${job%:*}"
        await_replication
    done
    expect_equal "the node of the second Job" "$(job_node a)" "$(job_node b)"
    # One GPU is free. The older Job reserves it.
    node=$(job_node c)
    queue_job old 2
    await_replication
    queue_job new 1
    queue_job urgent 2 urgent
    for n in 1 2 3 4; do expect_soon 5 "the order on m$n" queue_is "m$n" "urgent old new"; done
    expect_match "why" "Queue: position 3 of 3.Reserved: capacity on $node for Job default/urgent .*lapses in [45]m" \
        "$(machine_exec m3 shoal why job/new)"
    report=$(machine_exec m2 shoal status)
    expect_match "status" "whole-\w+ +$(job_node whole) +example.com/gpu gpu-. gpu-.*Queue: 3 waiting" "$report"
    [[ $report != *Problems* ]] || fail "$report"
    for job in c:urgent urgent:old old:new; do
        machine_exec m1 shoal delete job "${job%:*}"
        expect_soon 20 "${job#*:} runs next" job_runs "${job#*:}"
    done
    for n in 2 3 4; do machine_exec "m$n" rm -r /run/cdi; done
    machine_exec m1 shoal delete jobs --all
    machine_exec m1 shoal delete priorityclass urgent
    then_clean
}
