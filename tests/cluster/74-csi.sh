# shellcheck shell=bash
# shellcheck disable=SC2016 # The filters are jq's.
# A CSI driver (tests/lib/csi_driver.py) on m2 and m3, with its controller on m1.

csi_disks() { printf '%s' "$MACHINES_DIR/shared/disks"; }
# csi_calls FILTER: applies the filter to the array of the driver's calls.
csi_calls() { jq -scrS "$1" "$(csi_disks)/calls"; }
csi_get() { machine_exec m1 shoal get "${@:2}" -o json | jq -crS "$1"; }
csi_exec() { machine_exec m1 shoal exec "$1" -- sh -c "$2"; }
csi_await() { machine_exec m1 shoal wait --for=condition=Ready --timeout=90s "${@/#/pod/}"; }
csi_waiting_message() { csi_get '.status.containerStatuses[0].state.waiting.message' pod "$1"; }

# The mounts of a machine are private, unlike those of a host with systemd.
csi_prepare_machine() { machine_exec "$1" sh -c 'mount --rbind /var/lib/kubelet /var/lib/kubelet && mount --make-shared /var/lib/kubelet'; }

csi_install() {
    mkdir -p "$(csi_disks)"
    csi_prepare_machine m2
    csi_prepare_machine m3
    machine_spawn m1 csi /usr/bin/python3 -BS "$SHOAL_ROOT/tests/lib/csi_controller.py" "$(csi_disks)"
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: disk.test.example}
spec: {podInfoOnMount: true, volumeLifecycleModes: [Persistent, Ephemeral], tokenRequests: [{audience: vault}]}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disks}
provisioner: disk.test.example
allowVolumeExpansion: true
---
apiVersion: v1
kind: Secret
metadata: {name: disk}
stringData: {key: sesame}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: driver}
spec:
  selector: {matchLabels: {app: driver}}
  template:
    metadata: {labels: {app: driver}}
    spec:
      affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [
        {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [m2, m3]}]}]}}}
      volumes:
      - {name: kubelet, hostPath: {path: /var/lib/kubelet}}
      - {name: registry, hostPath: {path: /var/lib/kubelet/plugins_registry, type: Directory}}
      - {name: disks, hostPath: {path: $(csi_disks)}}
      - {name: program, hostPath: {path: $SHOAL_ROOT/tests/lib/csi_driver.py}}
      - {name: usr, hostPath: {path: /usr}}
      containers:
      - name: driver
        image: shoal.example/busybox:1
        command: [/usr/bin/python3, -B, /driver.py]
        env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        securityContext: {privileged: true}
        volumeMounts:
        - {name: kubelet, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}
        - {name: registry, mountPath: /registry}
        - {name: disks, mountPath: /disks}
        - {name: program, mountPath: /driver.py}
        - {name: usr, mountPath: /usr, readOnly: true}
YAML
    expect_soon_equal 90 "the registered drivers" '["id-m2","id-m3"]' csi_get '[.items[].spec.drivers[].nodeID]' csinodes
    expect_equal "the CSINode" '[{"allocatable":{"count":8},"name":"disk.test.example","nodeID":"id-m2","topologyKeys":["disk.test.example/rack"]}]' \
        "$(csi_get .spec.drivers csinode m2)"
    expect_soon_equal 30 "the nodes with the driver's label" '["m2","m3"]' csi_get '[.items[].metadata.name]' nodes -l disk.test.example/rack=r1
}

# csi_claim NAME MODE
csi_claim() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: $1}
spec: {storageClassName: disks, accessModes: [$2], resources: {requests: {storage: 1Gi}}}
YAML
}

# csi_pod NAME NODE SOURCE [SECURITY_CONTEXT]: starts a pod with the volume at /data.
csi_pod() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {app: user}}
spec:
  nodeName: $2
  terminationGracePeriodSeconds: 0
  securityContext: {${4:-}}
  volumes: [{name: data, $3}]
  containers: [{name: main, image: 'shoal.example/busybox:1', command: [sh, -c, 'sleep 1000; exit'], volumeMounts: [{name: data, mountPath: /data}]}]
YAML
}

# These pods stay stuck while the following steps use their node.
csi_step_faults_delay_only_their_pods() {
    csi_pod hung m2 'csi: {driver: disk.test.example, volumeAttributes: {fault: hang}}'
    csi_pod dead m2 'csi: {driver: disk.test.example, volumeAttributes: {fault: fuse}}'
    csi_pod dead-group m2 'csi: {driver: disk.test.example, fsType: fuse, volumeAttributes: {fault: fuse}}' 'fsGroup: 77'
    csi_pod unknown m2 'csi: {driver: other.example}'
    expect_soon_match 60 "the pod of a call that hangs" 'volume data: waiting for NodePublishVolume' csi_waiting_message hung
    expect_soon_match 60 "the pod of a mount that hangs" 'volume data: waiting for fsGroup' csi_waiting_message dead-group
    expect_soon_match 60 "the pod of another driver" 'CSIDriver other.example must exist and have Ephemeral' csi_waiting_message unknown
    expect_soon_equal 30 "its Event" '["unknown"]' csi_get '[.items[] | select(.reason == "FailedMount").involvedObject.name] | unique' events
    expect_soon_equal 60 "the mounts that hang" 2 mounts_of m2 ' fuse dead '
}

csi_step_inline() {
    local uid call='.[] | select(.context["csi.storage.k8s.io/pod.name"] == "inline")'
    csi_pod inline m2 'csi: {driver: disk.test.example, fsType: tmpfs, nodePublishSecretRef: {name: disk},
        volumeAttributes: {size: small, csi.storage.k8s.io/pod.namespace: forged}}' 'runAsUser: 5, fsGroup: 77'
    csi_await inline
    expect_equal "the group of a new file" 77 "$(csi_exec inline 'touch /data/a && stat -c %g /data/a')"
    uid=$(csi_get .metadata.uid pod inline)
    expect_equal "its request" \
        "csi-$(printf %s "${uid}data" | sha256sum | cut -c1-64) /var/lib/kubelet/pods/$uid/volumes/kubernetes.io~csi/data/mount sesame small default true" \
        "$(csi_calls "$call"' | [.id, .target, .secrets.key, (.context | .size, .["csi.storage.k8s.io/" + ("pod.namespace", "ephemeral")])] | join(" ")')"
    expect_equal "its token" '["vault"]' "$(csi_calls "$call"' | .context["csi.storage.k8s.io/serviceAccount.tokens"] | fromjson
        | .vault.token | split(".")[1] | gsub("-"; "+") | gsub("_"; "/") | @base64d | fromjson | .aud')"
}

csi_step_shared() {
    csi_claim shared ReadWriteMany
    csi_pod writer m2 'persistentVolumeClaim: {claimName: shared}'
    csi_pod reader m3 'persistentVolumeClaim: {claimName: shared, readOnly: true}'
    csi_await writer reader
    expect_equal "a second apply" 'persistentvolumeclaim/shared unchanged' "$(csi_claim shared ReadWriteMany)"
    csi_exec writer 'echo hello >/data/file'
    expect_equal "the other node" $'hello\nread-only' "$(csi_exec reader 'cat /data/file; touch /data/x 2>/dev/null || echo read-only')"
    expect_equal "NodeStageVolume" \
        '{"capability":{"access":{"mode":5},"mount":{"flags":["noatime"],"fs_type":"ext4"}},"context":{"tier":"fast"},"id":"shared","publish_context":{"device":"/dev/xvdb"},"secrets":{"key":"sesame"},"staging":"/var/lib/kubelet/plugins/kubernetes.io/csi/disk.test.example/'"$(printf shared | sha256sum | cut -c1-64)"'/globalmount"}' \
        "$(csi_calls 'first(.[] | select(.method == "NodeStageVolume")) | del(.method, .node)')"
    expect_equal "readonly" '{"m2":0,"m3":1}' "$(csi_calls 'map(select(.id == "shared" and .readonly != null) | {(.node): .readonly}) | add')"
}

csi_step_one_pod_at_a_time() {
    csi_claim single ReadWriteOncePod
    csi_pod first m3 'persistentVolumeClaim: {claimName: single}'
    csi_await first
    csi_pod second m3 'persistentVolumeClaim: {claimName: single}'
    expect_soon_match 60 "the second pod" 'in use by pod first' csi_waiting_message second
    # Only its pod keeps a PVC from being deleted, so the pod must outlast its mount.
    touch "$(csi_disks)/single/busy"
    machine_exec m1 shoal delete pod first --wait=false
    expect_soon_equal 60 "a retry" true csi_calls 'map(select(.id == "single" and .method == "NodeUnpublishVolume")) | length > 2'
    expect_equal "the pod that is still mounted" first "$(csi_get .metadata.name pod first)"
    rm -- "$(csi_disks)/single/busy"
    csi_await second
    machine_exec m1 shoal delete pod second
}

# As when a FUSE server exits. The bare directory would swallow the data.
csi_step_a_lost_mount_is_restored() {
    csi_claim lost ReadWriteMany
    csi_pod orphan m3 'persistentVolumeClaim: {claimName: lost}'
    csi_await orphan
    expect_soon 30 "the shell has started sleep" csi_exec orphan 'pidof sleep'
    csi_exec orphan 'echo kept >/data/file'
    machine_exec m3 sh -c "umount /var/lib/kubelet/pods/$(csi_get .metadata.uid pod orphan)/volumes/*/*/mount"
    csi_exec orphan 'killall sleep' || true # The session ends with the container.
    expect_soon_equal 60 "the restarts" 1 csi_get '.status.containerStatuses[0].restartCount' pod orphan
    expect_soon_equal 60 "the volume of the new container" kept csi_exec orphan 'cat /data/file'
    machine_exec m1 shoal delete pod orphan
}

csi_step_a_new_agent_unmounts() {
    machine_signal m2 agent KILL
    cluster_agent_start m2
    expect_soon_equal 60 "the volume of an adopted pod" hello csi_exec writer 'cat /data/file'
    machine_exec m1 shoal delete pod writer reader inline dead dead-group unknown
    machine_exec m1 shoal delete pvc shared
    expect_soon 90 "the volume is deleted" test ! -e "$(csi_disks)/shared"
    expect_soon_equal 60 "the remaining mounts" 0 mounts_of m2 kubernetes.io
    expect_equal "the calls for the volume" 'NodeStageVolume NodePublishVolume NodeUnpublishVolume NodeUnstageVolume' \
        "$(csi_calls 'map(select(.id == "shared" and .node == "m2").method) | join(" ")')"
}

csi_step_expansion() {
    csi_claim own ReadWriteOnce
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      $(tolerate_silence 0)
      volumes: [{name: data, persistentVolumeClaim: {claimName: own}}]
      containers: [{name: main, image: 'shoal.example/busybox:1', command: [sleep, '1000'], volumeMounts: [{name: data, mountPath: /data, subPath: db}]}]
YAML
    await 90 csi_exec db-0 'echo rows >/data/table' ||
        fail "the pod does not write: $(csi_waiting_message db-0); the controller: $(tail -n 1 "$(machine_log m1 csi)")"
    machine_exec m1 shoal patch pvc own --type merge -p '{"spec": {"resources": {"requests": {"storage": "2Gi"}}}}'
    expect_soon_equal 60 "the size of the PVC" 2Gi csi_get .status.capacity.storage pvc own
    expect_equal "NodeExpandVolume" '[2147483648,"sesame"]' "$(csi_calls 'first(.[] | select(.range)) | [.range.required, .secrets.key]')"
}

csi_step_failover() {
    local old new
    old=$(csi_get .spec.nodeName pod db-0)
    new=$([[ $old == m2 ]] && echo m3 || echo m2)
    machine_power_off "$old"
    expect_soon_equal 180 "the node of the pod" "$new Running" csi_get '"\(.spec.nodeName) \(.status.phase)"' pod db-0
    expect_equal "its data" rows "$(csi_exec db-0 'cat /data/table')"
    expect_equal "the attachments" "own id-$old"$'\n'own$'\n'"own id-$new" "$(grep ^own "$(csi_disks)/attachments" | uniq)"
    # Only the driver can unmount the volume, so it outlives the pod.
    machine_signal "$new" agent USR1
    expect_soon_equal 90 "the last call of a shutdown" NodeUnstageVolume csi_calls 'map(select(.id == "own")) | last.method'
}

case_a_csi_driver_provides_volumes() {
    given_disposable_cluster
    csi_install
    csi_step_faults_delay_only_their_pods
    csi_step_inline
    csi_step_shared
    csi_step_one_pod_at_a_time
    csi_step_a_lost_mount_is_restored
    csi_step_a_new_agent_unmounts
    csi_step_expansion
    csi_step_failover
}
