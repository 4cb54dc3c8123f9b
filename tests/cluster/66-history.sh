# shellcheck shell=bash
# Deployment revisions, and cascading deletion by owner. Uses kubectl as in 77-kubectl.sh.

web_image() { machine_exec "$1" shoal get deployment web -o json | jq -r '.spec.template.spec.containers[0].image'; }
replica_sets() { machine_exec "$1" shoal get replicasets -o json | jq "$2"; }
_has_revisions() { [[ $(replica_sets "$1" '.items | length') == "$2" ]]; }
_is_gone() { [[ $(machine_exec "$1" shoal get "${@:2}" -o json | jq '.items | length') == 0 ]]; }

case_a_rollout_is_undone_by_any_client() {
    given_cluster
    kubectl_start
    expect_match "made" created "$(k m1 create deployment web --image=shoal.example/web:1 --replicas=2)"
    expect_soon 10 "the first revision" _has_revisions m2 1
    machine_exec m2 shoal set image deployment/web web=shoal.example/web:2
    expect_soon 10 "the second revision" _has_revisions m3 2
    await_replication
    expect_match "kubectl lists them" $'\n1 +<none>\n2 +<none>' "$(k m4 rollout history deployment/web)"
    expect_match "one of them" "shoal.example/web:1" "$(k m5 rollout history deployment/web --revision=1)"
    expect_match "undone" "rolled back" "$(k m1 rollout undo deployment/web)"
    expect_equal "the image" "shoal.example/web:1" "$(web_image m2)"
    k m3 rollout status deployment/web --timeout=60s
    expect_soon 10 "it is the third now" _is_revision m4 3
    expect_match "history" "3 .*shoal.example/web:1" "$(machine_exec m5 shoal rollout history deployment web)"
    machine_exec m1 shoal rollout undo deployment web --to-revision 2
    expect_equal "the image" "shoal.example/web:2" "$(web_image m2)"
    machine_exec m1 shoal rollout status deployment web
    machine_exec m3 shoal delete deployment web
    expect_soon 10 "its revisions go with it" _is_gone m4 replicasets
    then_clean
}
_is_revision() { [[ $(k "$1" get deployment web -o 'jsonpath={.metadata.annotations.deployment\.kubernetes\.io/revision}') == "$2" ]]; }

_daemon_runs() { pods "$1" "[.items[] | select(ready and image == \"shoal.example/$2\")] | length" | grep -x 5; }

case_a_daemonset_has_a_history() {
    local revisions
    given_cluster
    kubectl_start
    apply_daemon m1 web:1 5
    expect_soon 20 "the first version" _daemon_runs m2 web:1
    expect_match "nowhere to go" "no last revision|no revision" "$(k m2 rollout undo daemonset/watch)"
    apply_daemon m2 web:2 5
    expect_soon 30 "the second version" _daemon_runs m3 web:2
    await_replication
    expect_match "kubectl lists both" $'\n1 +<none>\n2 +<none>' "$(k m4 rollout history daemonset/watch)"
    expect_match "one of them" "shoal.example/web:1" "$(k m5 rollout history daemonset/watch --revision=1)"
    revisions=$(k m1 get controllerrevisions)
    expect_match "as objects" "watch-[a-z0-9]+ +daemonset.apps/watch +2 " "$revisions"
    expect_match "undone" "rolled back" "$(k m3 rollout undo daemonset/watch)"
    expect_soon 30 "the first version again" _daemon_runs m4 web:1
    await_replication
    expect_match "history" "3 .* 5 .*shoal.example/web:1" "$(machine_exec m5 shoal rollout history daemonset watch)"
    machine_exec m1 shoal rollout undo daemonset watch --to-revision 2
    machine_exec m3 shoal delete daemonset/watch service/watch
    expect_soon 10 "its revisions go with it" _is_gone m4 controllerrevisions
    then_clean
}

case_an_object_stays_until_its_finalizers_are_gone() {
    local watch=$MACHINES_DIR/shared/watch said
    given_cluster
    kubectl_start
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: v1
kind: ConfigMap
metadata: {name: guarded, finalizers: [example.com/guard]}
YAML
    kubectl_watch "$watch" configmaps --watch --output-watch-events
    expect_soon 20 "a watch begins" _has_said "ADDED +guarded" "$watch.said"
    k m2 delete configmap guarded --wait=false
    await_replication
    expect_match "it is marked" "^20" "$(k m3 get configmap guarded -o 'jsonpath={.metadata.deletionTimestamp}')"
    said=$(k m4 patch configmap guarded --type merge -p '{"metadata":{"finalizers":["example.com/guard","b.c/d"]}}' || true)
    expect_match "nobody joins them now" "is being deleted" "$said"
    k m5 patch configmap guarded --type merge -p '{"metadata":{"finalizers":null}}'
    expect_soon 10 "it goes" _is_gone m1 configmaps --field-selector metadata.name=guarded
    expect_soon 10 "a watch saw all" _has_said "ADDED +guarded.*MODIFIED +guarded.*DELETED +guarded" "$watch.said"
    kubectl_unwatch "$watch"
    k m1 create deployment web --image=shoal.example/web:1 --replicas=2
    k m2 rollout status deployment/web --timeout=60s
    k m3 delete deployment web --cascade=foreground --timeout=60s
    expect_equal "its pods went first" "" "$(pods m3 '.items[].metadata.name')"
    then_clean
}
