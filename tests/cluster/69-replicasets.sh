# shellcheck shell=bash
# ReplicaSets that users create directly.

_frontends() { pods "$1" "[.items[] | select(ready) | image | ltrimstr(\"shoal.example/\")] | sort | join(\" \")"; }
_frontends_are() { [[ $(_frontends "$1") == "$2" ]]; }

case_a_replicaset_changes_only_pods_that_are_made_later() {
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
    expect_match "status" "replicaset.apps/frontend +4/4" "$(machine_exec m2 shoal status)"
    machine_exec m3 shoal delete replicaset frontend
    then_clean
}
