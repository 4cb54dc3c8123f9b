# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# StatefulSets: pods have stable names, and at most one pod runs under each name.

apply_members() { # VIA REPLICAS IMAGE [SPEC_LINE]
    machine_exec "$1" shoal apply -f - <<YAML
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {clusterIP: None, selector: {app: db}, ports: [{port: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: first}
spec: {selector: {statefulset.kubernetes.io/pod-name: db-0}, ports: [{port: 8080}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: $2
  ${4:-}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      $(tolerate_silence 0)
      containers: [{name: main, image: 'shoal.example/$3'}]
YAML
}
# Prints the name and image of each Ready pod.
_members() { pods "$1" '[.items[] | select(ready) | .metadata.name + "=" + (image | sub(".*:"; ""))] | sort | join(" ")'; }
_members_run() { [[ $(_members "$1") == "$2" ]]; }
_node_of() { pods "$1" ".items[] | select(.metadata.name == \"$2\").spec.nodeName"; }
_endpoints() { machine_exec "$1" shoal get endpoints "$2" -o json | jq -r '[.subsets[]?.addresses[]?.targetRef.name] | join(" ")'; }

case_members_of_a_statefulset_keep_their_names() {
    local node=''
    given_cluster
    kubectl_start
    apply_members m1 3 web:1
    expect_match "rollout" 'complete: 3 new pods' "$(k m2 rollout status statefulset/db --timeout=30s)"
    await_replication
    expect_equal "members" 'db-0=1 db-1=1 db-2=1' "$(_members m3)"
    expect_match "columns" 'db +3/3 +' "$(k m4 get sts)"
    expect_equal "index and name" 'db-2 2' \
        "$(pods m5 '.items[] | select(.metadata.name == "db-2").metadata.labels | ."statefulset.kubernetes.io/pod-name" + " " + ."apps.kubernetes.io/pod-index"')"
    expect_equal "a Service for one member" db-0 "$(_endpoints m2 first)"

    apply_members m4 3 web:2 'updateStrategy: {rollingUpdate: {partition: 2}}'
    expect_soon 20 "the last member alone is new" _members_run m1 'db-0=1 db-1=1 db-2=2'
    apply_members m4 3 web:2
    expect_soon 30 "all are new" _members_run m1 'db-0=2 db-1=2 db-2=2'
    await_replication
    k m5 rollout undo statefulset/db
    expect_soon 30 "all are as before" _members_run m1 'db-0=1 db-1=1 db-2=1'
    k m3 scale statefulset db --replicas=1
    expect_soon 20 "the first is left" _members_run m1 'db-0=1'

    # A dead node is indistinguishable from a partitioned one, so the replacement pod waits and reports why.
    node=$(_node_of m1 db-0)
    local via=m1
    [[ $node != m1 ]] || via=m2
    machine_power_off "$node"
    expect_soon 15 "it says why it waits" eval '[[ $(machine_exec '"$via"' shoal describe statefulset db) == *"db-0 may still be running on '"$node"'"* ]]'
    machine_power_on "$node"
    cluster_agent_start "$node"
    expect_soon 30 "it runs again" _members_run "$via" 'db-0=1'
    cluster_await_members "$via" 5
    machine_exec "$via" shoal delete statefulset db
    machine_exec "$via" shoal delete service db first
    then_clean
}

# Each pod writes its name and counts its starts.
apply_diarists() { # REPLICAS WHEN_SCALED
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: $1
  persistentVolumeClaimRetentionPolicy: {whenScaled: $2}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: main
        image: shoal.example/busybox:1
        command: [/bin/sh, -c, 'hostname >>/data/starts; xargs </data/starts; sleep 1000']
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
YAML
}
_wrote() { [[ $(machine_exec m2 shoal logs "$1" 2>/dev/null) == "$2" ]]; }
_claims() { machine_exec "$1" shoal get pvc -o json | jq -r '[.items[].metadata.name] | join(" ")'; }
_claims_are() { [[ $(_claims m3) == "$1" ]]; }
_is_marked() { machine_exec m1 shoal get pvc "$1" -o json | jq -e '.metadata.annotations["shoal.dev/delete-when-scaled"]'; }

case_members_of_a_statefulset_find_their_own_data_again() {
    given_cluster
    apply_diarists 2 Retain
    expect_soon 20 "the first member" _wrote db-0 db-0
    expect_soon 20 "the second member" _wrote db-1 db-1
    await_replication
    expect_equal "the volume that users see" data-db-1 \
        "$(pods m4 '.items[] | select(.metadata.name == "db-1").spec.volumes[0].persistentVolumeClaim.claimName')"
    machine_exec m4 shoal delete pod db-0 db-1
    expect_soon 20 "the first finds its data" _wrote db-0 'db-0 db-0'
    expect_soon 20 "so does the second" _wrote db-1 'db-1 db-1'
    apply_diarists 1 Retain
    expect_soon 20 "the second stops" eval '[[ -z $(pods m2 ".items[] | select(.metadata.name == \"db-1\").metadata.name") ]]'
    apply_diarists 2 Delete
    expect_soon 20 "its data has stayed" _wrote db-1 'db-1 db-1 db-1'
    expect_soon 20 "the policy applies to the retained PVC" _is_marked data-db-1
    apply_diarists 1 Delete
    expect_soon 20 "its data goes with it, as users say" _claims_are data-db-0
    machine_exec m3 shoal delete statefulset db
    expect_equal "what the set leaves" data-db-0 "$(_claims m1)"
    machine_exec m3 shoal delete pvc data-db-0
    then_clean
}

_pod_starts() { pods "$1" '[.items[] | select(ready) | .metadata.uid + .status.containerStatuses[0].state.running.startedAt] | sort | join(" ")'; }

# The pods of "db" have volumes. Those of "web" hold leases instead, which must outlive their StatefulSet and their agent.
case_a_statefulset_is_created_again_around_its_running_pods() {
    local before manifests node
    given_cluster
    apply_diarists 2 Retain
    machine_exec m1 shoal get statefulset db -o json |
        jq '.metadata = {name: "web"} | del(.status, .spec.volumeClaimTemplates) | .spec.replicas = 1 |
            (.spec.selector.matchLabels, .spec.template.metadata.labels) = {app: "web"} |
            .spec.template.spec.volumes = [{name: "data", emptyDir: {}}] | .spec.template.spec += '"{$(tolerate_silence 0)}" |
        machine_exec m1 shoal apply -f -
    await_ready m1 3
    before=$(_pod_starts m1)
    manifests=$(machine_exec m1 shoal get statefulsets -o json | jq '.items |= map(del(.status) | .metadata |= {name})')
    await_replication
    machine_exec m3 shoal delete statefulset db web --cascade=orphan
    expect_soon 20 "the StatefulSets are gone" eval '[[ -z $(machine_exec m1 shoal get statefulsets -o name) ]]'
    node=$(_node_of m1 web-0)
    machine_signal "$node" agent KILL
    cluster_agent_start "$node"
    sleep 16 # The shim kills a pod whose lease is not renewed for 15 s.
    machine_exec m1 shoal apply -f - <<<"${manifests//10Mi/20Mi}"
    expect_soon 20 "they adopt the pods" eval '[[ $(machine_exec m2 shoal get statefulsets | xargs) =~ db\ 2/2.*web\ 1/1 ]]'
    expect_equal "the same pods" "$before" "$(_pod_starts m2)"
    machine_exec m4 shoal rollout restart statefulset/db
    expect_soon 30 "a replacement finds the data" _wrote db-0 'db-0 db-0'
    machine_exec m3 shoal delete statefulset db web
    machine_exec m3 shoal delete pvc data-db-0 data-db-1
    then_clean
}

case_the_shim_enforces_a_lease_only_once_a_second_node_has_joined() {
    local pids
    discard_cluster
    machines_make 2
    cluster_start 1
    cluster_load_image "$SHOAL_CACHE/images/web-1.tar"
    apply_members m1 1 web:1
    expect_soon 60 "the pod is Ready" _members_run m1 db-0=1
    pids=$(container_pids m1)
    machine_signal m1 agent STOP
    sleep 17 # Longer than the lease.
    machine_signal m1 agent CONT
    cluster_agent_start m2
    cluster_await_members m1 2
    sleep 3 # The agent sets the deadline within a second, and nothing shows that.
    expect_equal "the processes of the pod" "$pids" "$(container_pids m1)"
    machine_signal m1 agent STOP
    expect_soon_equal 20 "the processes after the lease" '' container_pids m1
    discard_cluster
}
