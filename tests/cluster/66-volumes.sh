# shellcheck shell=bash
# PersistentVolumeClaims: data survives pod and node restarts, and pods run on the node that has their data.

apply_diary() { # [SED]: writes a line into its volume at each start
    sed "${1:-}" <<'YAML' | machine_exec m1 shoal apply -f -
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: diary, annotations: {shoal.dev/replicas: "0"}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: diary}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: diary}}
  template:
    metadata: {labels: {app: diary}}
    spec:
      terminationGracePeriodSeconds: 0
      securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 2000}
      volumes: [{name: data, persistentVolumeClaim: {claimName: diary}}]
      containers:
      - name: main
        image: shoal.example/busybox:1
        command: [/bin/sh, -c, 'echo "start" >>/data/diary; wc -l </data/diary; ls -ln /data/diary; sleep 1000']
        volumeMounts: [{name: data, mountPath: /data}]
YAML
}
diary_says() { # LINES (in the Ready pod)
    [[ $(machine_exec "${2:-m1}" shoal logs "$(pods "${2:-m1}" '[.items[] | select(ready) | .metadata.name] | join(" ")')" | sed -n 1p) == "$1" ]]
}
diary_node() { pods m1 '[.items[] | select(ready) | .spec.nodeName] | join(" ")'; }

case_a_volume_outlives_its_pods_and_keeps_them_on_its_machine() {
    local node other
    given_cluster
    expect_match "what it waits for is foreseen" '1 pod waits: persistentvolumeclaim "absent" not found' "$(machine_exec m2 shoal apply --dry-run -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: early}
spec:
  volumes: [{name: data, persistentVolumeClaim: {claimName: absent}}]
  containers: [{name: main, image: "shoal.example/busybox:1", volumeMounts: [{name: data, mountPath: /data}]}]
YAML
    )"
    expect_match "claims that will be made are foreseen" 'pods? starts? on m' \
        "$(machine_exec m2 shoal apply --dry-run -f "$SHOAL_ROOT/examples/database.yaml")"
    apply_diary
    expect_soon 20 "the first pod" diary_says 1
    await_replication
    expect_equal "a look into it" "seen" "$(machine_exec m2 shoal debug deployment/diary --image shoal.example/busybox:1 -- echo seen)"
    node=$(diary_node)
    expect_soon_match 20 "the claim" "diary +Bound +pvc-[0-9a-f-]{36} +10Mi +RWO" machine_exec m2 shoal get pvc
    expect_soon_match 20 "the volume" "10Mi +RWO +Delete +Bound +default/diary" machine_exec m2 shoal get pv
    machine_exec m1 shoal delete pod --all
    expect_soon 20 "its successor finds the data" diary_says 2
    expect_equal "the machine" "$node" "$(diary_node)"
    expect_soon_match 20 "the list" "diary +$node +10Mi +[0-9.]+[A-Za-z]* +diary-" machine_exec m4 shoal volume list
    other=m1; [[ $node != m1 ]] || other=m2
    machine_power_off "$node"
    expect_soon 30 "the pod waits for its machine" diary_waits "$other" "$node"
    machine_power_on "$node"
    cluster_agent_start "$node"
    expect_soon 40 "the data is back with the machine" diary_says 3 "$other"
    machine_exec m3 shoal delete deployment/diary pvc/diary
    expect_soon 10 "the volume goes with its claim" no_volumes
    then_clean
}
diary_waits() { machine_exec "$1" shoal describe deployment diary | grep "the data of claim \"diary\" is on $2, which is down"; }
no_volumes() { [[ -z $(machine_exec m2 shoal get pv -o name) ]]; }

# Claims of two namespaces can have the same UID, and with it the same name for their volumes.
case_a_volume_of_another_claim_is_not_mounted() {
    local volume other
    given_cluster
    apply_diary
    expect_soon 20 "the first pod" diary_says 1
    expect_soon 20 "the manifest" _diary_has_manifest "$(diary_node)"
    volume=$(machine_exec m1 shoal get pvc diary -o json | jq -r .spec.volumeName)
    other="m4"; [[ $(diary_node) != m4 ]] || other="m3"
    machine_exec "$(diary_node)" sed -i s,/default/,/other/, "/var/lib/shoal/volumes/$volume/about"
    machine_exec m1 shoal delete pod --all
    expect_soon 20 "its successor is refused" _diary_is_refused
    expect_match "a move" "data of another claim" "$(! machine_exec m1 shoal volume move diary "$other" 2>&1)"
    machine_exec m1 shoal delete deployment/diary pvc/diary
    expect_soon 10 "the volume goes with its claim" no_volumes
    expect_soon 10 "the other claim's data is kept" volume_is m1 "$volume" Orphaned
    machine_exec m1 shoal volume delete "$volume"
    then_clean
}
volume_is() { # VIA VOLUME STATE
    machine_exec "$1" shoal volume list -A -o json | jq -e --arg v "$2" --arg s "$3" 'any(.orphans[]; .volume == $v and .state == $s)'
}
_diary_is_refused() { [[ $(machine_exec m1 shoal get pods -o json) == *"holds the data of another claim"* ]]; }

case_a_retained_volume_is_claimed_again() {
    local volume
    given_cluster
    kubectl_start
    apply_diary
    expect_soon 20 "the first pod" diary_says 1
    expect_soon 10 "the claim is bound" eval 'machine_exec m1 shoal get pvc diary | grep Bound'
    volume=$(machine_exec m1 shoal get pvc diary -o 'jsonpath={.spec.volumeName}')
    expect_soon 10 "its volume is kept" k m1 patch pv "$volume" -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
    expect_soon 20 "all agree" digests_agree
    machine_exec m1 shoal delete deployment/diary pvc/diary
    await_no_pods m1
    k m1 patch pv "$volume" -p '{"spec":{"claimRef":null}}'
    apply_diary "s/accessModes/volumeName: $volume, &/"
    expect_soon 30 "the next claim has the data" diary_says 2
    expect_soon 20 "the volume names it" eval 'machine_exec m1 shoal get pv | grep -E "Bound +default/diary"'
    machine_exec m1 shoal delete deployment/diary pvc/diary "pv/$volume"
    expect_soon 40 "it outlives its PersistentVolume" volume_is m1 "$volume" Orphaned
    machine_exec m1 shoal volume delete "$volume"
    then_clean
}

case_a_volume_moves_with_its_data() {
    local node other said
    given_cluster
    apply_diary
    expect_soon 20 "the first pod" diary_says 1
    node=$(diary_node)
    other="m4"; [[ $node != m4 ]] || other="m3"
    # If the target node cannot accept the volume, nothing changes.
    machine_exec "$other" sh -c 'mv /var/lib/shoal/volumes /var/lib/shoal/away 2>/dev/null; : >/var/lib/shoal/volumes'
    said=$(! machine_exec m5 shoal volume move diary "$other" 2>&1)
    expect_match "the failure" "the data stays on $node: .*Not a directory" "$said"
    expect_soon 20 "the pod was never stopped" diary_says 1
    expect_equal "the machine" "$node" "$(diary_node)"
    machine_exec "$other" sh -c 'rm /var/lib/shoal/volumes; mv /var/lib/shoal/away /var/lib/shoal/volumes 2>/dev/null; :'
    said=$(machine_exec m5 shoal volume move diary "$other" 2>&1)
    expect_match "the answer" "persistentvolumeclaim/diary moved to $other" "$said"
    expect_soon 20 "the pod finds its data" diary_says 2
    expect_equal "the new machine" "$other" "$(diary_node)"
    expect_log "the owner of its files" "1000 +2000 .*/data/diary" m1 deploy/diary
    expect_match "the volume's machine" "$other" "$(machine_exec m2 shoal get pv -o jsonpath='{.items[0].spec.nodeAffinity.required.nodeSelectorTerms[0].matchExpressions[0].values[0]}')"
    machine_exec m3 shoal delete deployment/diary pvc/diary
    then_clean
}

_diary_is_moving() { machine_exec m1 shoal get volumebindings -o json | grep movingTo; }

case_a_node_is_emptied_and_an_interrupted_move_cancels_itself() {
    local node other said
    given_cluster
    # The pod stops only once /data/exit exists, so the move cannot finish before it is interrupted.
    apply_diary 's/terminationGracePeriodSeconds: 0/terminationGracePeriodSeconds: 100/
        s/sleep 1000/trap "echo stopping; until [ -e \/data\/exit ]; do sleep 0.1; done; exit" TERM; sleep 1000 \& wait/'
    expect_soon 20 "the first pod" diary_says 1
    node=$(diary_node)
    other="m4"; [[ $node != m4 ]] || other="m3"
    await_replication
    said=$(! machine_exec "$node" shoal leave --force 2>&1)
    expect_match "the refusal" "only copy of persistentvolumeclaim default/diary" "$said"

    machine_exec m1 shoal cordon "$other"
    said=$(! machine_exec m1 shoal volume move diary "$other" 2>&1)
    expect_match "the refusal" "deployment/diary cannot run on $other: the node is cordoned" "$said"
    machine_exec m1 shoal uncordon "$other"

    machine_spawn m1 move shoal volume move diary "$other"
    expect_soon 30 "the pod gets SIGTERM" _diary_is_stopping
    machine_signal m1 move KILL
    expect_soon 5 "the claim is marked" _diary_is_moving
    touch "$(data_of "$node")/volumes/$(diary_volume)/data/exit"
    expect_soon 40 "the pod starts again where it was" diary_says 2
    expect_equal "the node" "$node" "$(diary_node)"

    expect_fail 1 machine_exec m1 shoal drain "$node" </dev/null
    expect_match "the question" "StrandedByVolume: if pod default/diary-.* --move-volumes.*add --yes" "$output"
    expect_no_match "the nodes after a refusal" SchedulingDisabled "$(machine_exec m1 shoal get nodes)"
    expect_match "the drain" "stays down until $node is uncordoned.*drained" "$(machine_exec m1 shoal drain --yes "$node" 2>&1)"
    expect_match "the drain" "diary moved to m" "$(machine_exec m1 shoal drain --move-volumes "$node")"
    expect_soon 20 "the pod finds its data" diary_says 3
    machine_exec m1 shoal uncordon "$node"
    machine_exec m1 shoal volume move diary "$node"
    expect_soon 20 "the pod does not get the old copy" diary_says 4
    machine_exec m3 shoal delete deployment/diary pvc/diary
    then_clean
}

case_a_claim_begins_with_the_data_of_a_snapshot() {
    local node
    given_cluster
    apply_diary
    expect_soon 20 "the first pod" diary_says 1
    node=$(diary_node)
    await_replication
    expect_equal "the answer" "persistentvolumeclaim/monday is a copy of diary" "$(machine_exec m5 shoal volume snapshot diary monday)"
    expect_soon_match 20 "the list" "monday +$node +10Mi +[0-9.]+[A-Za-z]* +- +diary" machine_exec m4 shoal volume list
    machine_exec m1 shoal delete deployment/diary pvc/diary
    machine_exec m2 shoal apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: tuesday}
spec:
  terminationGracePeriodSeconds: 0
  volumes: [{name: data, persistentVolumeClaim: {claimName: tuesday}}]
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [/bin/sh, -c, 'ls -ln /data/diary; cat /data/diary; sleep 1000']
    volumeMounts: [{name: data, mountPath: /data}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: tuesday}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 10Mi}}
  dataSource: {kind: PersistentVolumeClaim, name: monday}
YAML
    expect_soon 20 "the pod finds the data" _tuesday_says ' 1000 +2000 .*/data/diary start$'
    machine_exec m1 shoal delete pod/tuesday pvc/tuesday pvc/monday
    then_clean
}
_tuesday_says() { machine_exec m3 shoal logs tuesday | tr '\n' ' ' | sed 's/ $//' | grep -E "$1"; }

case_a_claim_gets_the_directory_that_a_user_describes() {
    given_cluster
    machine_exec m3 sh -c 'mkdir -p /var/lib/photos; echo "of m3" >/var/lib/photos/name'
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: PersistentVolume
metadata: {name: photos}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteMany]
  storageClassName: manual
  local: {path: /var/lib/photos}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [m3]}]}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: photos}
spec: {accessModes: [ReadWriteMany], storageClassName: manual, resources: {requests: {storage: 3Gi}}}
YAML
    _photos_pod first photos
    expect_soon 20 "the pod sees the directory of m3" _photos_says first "of m3"
    expect_soon_match 20 "the volume" "photos +10Gi +RWX +Retain +Bound" machine_exec m2 shoal get pv
    # Two PVCs that are created together would compete for the volume at once.
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: more}
spec: {accessModes: [ReadWriteMany], storageClassName: manual, resources: {requests: {storage: 3Gi}}}
YAML
    _photos_pod second more
    expect_soon 20 "the directory is taken" _photos_waits second 'no PersistentVolume matches claim "more"'
    machine_exec m1 shoal delete pod/first pod/second pvc/photos pvc/more pv/photos
    expect_equal "the user's file" "of m3" "$(machine_exec m3 cat /var/lib/photos/name)"
    machine_exec m3 rm -r /var/lib/photos
    then_clean
}
_photos_pod() { # NAME CLAIM
    machine_exec m2 shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  terminationGracePeriodSeconds: 0
  volumes:
  - {name: photos, persistentVolumeClaim: {claimName: $2, readOnly: true}}
  - name: scratch
    ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}
  containers:
  - name: main
    image: shoal.example/busybox:1
    command: [/bin/sh, -c, 'cat /photos/name; touch /scratch/x && ! touch /photos/x && sleep 1000']
    volumeMounts: [{name: photos, mountPath: /photos}, {name: scratch, mountPath: /scratch}]
YAML
}
_photos_says() { [[ $(machine_exec m4 shoal logs "$1" 2>/dev/null | sed -n 1p) == "$2" ]]; }
_photos_waits() { machine_exec m4 shoal describe pod "$1" | grep -F "$2"; }

_diary_is_stopping() { [[ $(machine_exec m1 shoal logs deployment/diary) == *stopping* ]]; }

case_a_pod_that_terminates_during_an_agent_restart_is_replaced() {
    given_disposable_cluster
    apply_diary 's/^      terminationGracePeriodSeconds: 0/      nodeSelector: {kubernetes.io\/hostname: m2}/
                 s/sleep 1000/trap "echo stopping" TERM; until rm \/data\/exit 2>\&-; do sleep 0.1; done/'
    expect_soon 20 "the first pod" diary_says 1
    machine_exec m1 shoal delete pod --all --wait=false
    expect_soon 20 "the pod gets SIGTERM" _diary_is_stopping
    machine_signal m2 agent KILL
    cluster_agent_start m2
    touch "$(data_of m2)/volumes/$(diary_volume)/data/exit"
    expect_soon 30 "its successor" diary_says 2
}
