# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# ReplicaSets that users create directly.

_frontends() { pods "$1" "[.items[] | select(ready) | image | ltrimstr(\"shoal.example/\")] | sort | join(\" \")"; }
_frontends_are() { [[ $(_frontends "$1") == "$2" ]]; }

case_a_pod_that_ignores_sigterm_is_replaced_before_it_ends() {
    local old live='[.items[] | select(ready and (.metadata.deletionTimestamp | not)).metadata.name] | join(" ")' new
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: slow}
spec:
  selector: {matchLabels: {app: slow}}
  template:
    metadata: {labels: {app: slow}}
    spec:
      nodeSelector: {kubernetes.io/hostname: m2}
      terminationGracePeriodSeconds: 300
      containers:
      - {name: c, image: 'shoal.example/busybox:1', command: [sh, -c, 'trap "" TERM; hostname; until [ -e /end ]; do sleep 0.2; done']}
YAML
    expect_soon 20 "its pod" eval 'old=$(pods m1 "$live") && [[ $old && $(machine_exec m1 shoal logs "$old") ]]'
    machine_exec m1 shoal delete pod "$old" --wait=false
    expect_soon 20 "a replacement" eval 'new=$(pods m1 "$live") && [[ $new && $new != "$old" ]]'
    # The agent adopts both pods of the slot, and can tell them apart.
    machine_signal m2 agent KILL
    cluster_agent_start m2
    expect_soon 20 "each has its own log" eval '[[ $(machine_exec m2 shoal logs "$old") == "$old" && $(machine_exec m2 shoal logs "$new") == "$new" ]]'
    machine_exec m2 shoal exec "$old" -- sh -c 'touch /end' || true # The container may end first.
    expect_soon 20 "only the replacement remains" eval '[[ $(pods m1 ".items[].metadata.name") == "$new" && $(pods m1 "$live") == "$new" ]]'
    machine_exec m1 shoal delete replicaset slow --wait=false
    machine_exec m2 shoal exec "$new" -- sh -c 'touch /end' || true
    then_clean
}

case_a_replicaset_changes_only_pods_that_are_made_later() {
    local before manifest node
    given_cluster
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: frontend, labels: {app: guestbook}}
spec:
  replicas: 3
  selector: {matchLabels: {tier: frontend}}
  template:
    metadata: {labels: {tier: frontend}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: php-redis, image: 'shoal.example/web:1'}]
YAML
    expect_soon 20 "its pods" _frontends_are m2 "web:1 web:1 web:1"
    machine_exec m2 shoal set image replicaset/frontend php-redis=shoal.example/web:2
    machine_exec m3 shoal scale replicaset frontend --replicas=4
    expect_soon 20 "a new one beside them" _frontends_are m4 "web:1 web:1 web:1 web:2"
    machine_exec m5 shoal delete pod "$(pods m5 '[.items[] | select(image == "shoal.example/web:1")][0].metadata.name')" --now
    expect_soon 20 "another one in place of an old one" _frontends_are m1 "web:1 web:1 web:2 web:2"
    await_replication
    expect_match "status" "replicaset.apps/frontend +4/4" "$(machine_exec m2 shoal status)"
    # Orphaned pods survive restarts of their agents, and a new ReplicaSet adopts them.
    before=$(pods_table m1)
    manifest=$(machine_exec m1 shoal get replicaset frontend -o json | jq 'del(.status) | .metadata |= {name}')
    machine_exec m3 shoal delete replicaset frontend --cascade=orphan
    expect_soon 20 "the ReplicaSet is gone" eval '[[ -z $(machine_exec m1 shoal get replicasets -o name) ]]'
    node=$(pods m1 '.items[0].spec.nodeName')
    machine_signal "$node" agent KILL
    cluster_agent_start "$node"
    machine_exec m1 shoal apply -f - <<<"$manifest"
    expect_soon 20 "it adopts them" eval '[[ $(machine_exec "$node" shoal status) =~ frontend\ +4/4 ]]'
    expect_soon 20 "the same pods" eval '[[ $(pods_table "$node") == "$before" ]]'
    machine_exec m3 shoal delete replicaset frontend
    then_clean
}
