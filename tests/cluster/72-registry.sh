# shellcheck shell=bash
# shellcheck disable=SC2034 # REGISTRY_HOST and others are read by the libraries.
# Pulling images from a registry that requires TLS and a password.
source "$SHOAL_ROOT/scripts/lib/registry.sh"

# pull_pod NAME IMAGE: a pod that sleeps.
pull_pod() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: main, image: '$2', command: [/bin/sleep, '1000']}]
YAML
}

one_is_ready() { [[ $(pods_ready m1) == 1 ]]; }

case_an_image_comes_from_a_registry_or_says_why_not() {
    given_cluster
    registry_start m6
    cp -- "$SHOAL_CACHE/images/busybox-1.tar" "$MACHINES_DIR/shared/"
    registry_push m6 "docker-archive:$MACHINES_DIR/shared/busybox-1.tar" tools/busybox:1
    pull_pod good "$REGISTRY_HOST/tools/busybox:1"
    pull_pod missing "$REGISTRY_HOST/tools/nothing:1"
    expect_soon 20 "the pod runs" one_is_ready
    expect_soon 10 "the other says why it does not" eval \
        "machine_exec m2 shoal describe pod missing | grep -E 'ErrImagePull|ImagePullBackOff'"
    expect_soon_match 20 "the reason" "$REGISTRY_HOST does not have the image" machine_exec m2 shoal describe pod missing
    machine_exec m1 shoal delete pod good missing
    registry_remove m6
    remove_added_images
    then_clean
}

# skopeo judges what was pushed. The registry is reachable only through the proxy, which requires a password.
case_an_image_is_pushed_through_a_proxy() {
    local pushed proxy
    given_cluster
    registry_start m6
    proxy=$(machine_address m6):3128
    cp -- "$SHOAL_ROOT/tests/lib/connect_proxy.py" "$MACHINES_DIR/shared/"
    machine_spawn m6 proxy python3 -u "$MACHINES_DIR/shared/connect_proxy.py" 3128 user:p@ss
    expect_soon 20 "the proxy listens" grep -q listening "$(machine_log m6 proxy)"
    machine_exec m2 sed -i /registry.lan/d /etc/hosts
    local -a push=(shoal image push shoal.example/web:1 "$REGISTRY_HOST/pushed/web:1")
    expect_fail 1 machine_exec m2 env HTTPS_PROXY="$proxy" "${push[@]}"
    expect_match "no password for the proxy" "HTTP status 407" "$output"
    push=(machine_exec m2 env HTTPS_PROXY="http://user:p%40ss@$proxy" "${push[@]}")
    expect_fail 1 "${push[@]}" --username shoal --password-stdin <<<guessed
    expect_match "a wrong password" "rejected the credentials" "$output"
    pushed=$("${push[@]}" --username shoal --password-stdin <<<secret)
    expect_equal "the second push uploads no layer" "$pushed" "$("${push[@]}" 2>&1)"
    machine_exec m6 skopeo --insecure-policy copy -q --src-tls-verify=false --src-creds shoal:secret \
        "docker://$REGISTRY_HOST/pushed/web@${pushed#*@}" "dir:$MACHINES_DIR/shared/pushed"
    machine_signal m6 proxy KILL
    registry_remove m6
}

# login_secret NAME PASSWORD: a Secret in the format of `kubectl create secret docker-registry`.
login_secret() {
    local auth config
    auth=$(printf 'shoal:%s' "$2" | base64)
    config=$(jq -nc --arg host "$REGISTRY_HOST" --arg auth "$auth" '{auths: {($host): {auth: $auth}}}')
    jq -n --arg name "$1" --arg config "$config" '{apiVersion: "v1", kind: "Secret", type: "kubernetes.io/dockerconfigjson",
        metadata: {name: $name}, stringData: {".dockerconfigjson": $config}}' | machine_exec m1 shoal apply -f -
}

# _unique_image DIRECTORY: web:1 with a label, so that no node has loaded this image.
_unique_image() {
    local config digest
    skopeo --insecure-policy copy -q "oci-archive:$SHOAL_CACHE/images/web-1.tar" "dir:$1"
    config=$(jq -c '.config.Labels.private = "yes"' "$1/$(jq -r '.config.digest | ltrimstr("sha256:")' "$1/manifest.json")")
    digest=$(printf %s "$config" | sha256sum | cut -c -64)
    printf %s "$config" >"$1/$digest"
    jq -c --arg digest "sha256:$digest" --argjson size "$(stat -c %s -- "$1/$digest")" '.config += {$digest, $size}' "$1/manifest.json" >"$1/new"
    mv -- "$1/new" "$1/manifest.json"
}

# Five nodes need one image. A node that pulls on behalf of others authenticates with the pods' Secret.
case_a_private_image_comes_by_the_pods_secret() {
    local name digest
    given_cluster
    registry_start m6
    for name in $(cluster_names); do
        sed -i '/auth:/d' "$(machine_dir "$name")/disk/etc-shoal/registries.yaml"
    done
    _unique_image "$MACHINES_DIR/shared/private"
    registry_push m6 "dir:$MACHINES_DIR/shared/private" private/web:1
    login_secret wrong guessed
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: private}
spec:
  replicas: 5
  selector: {matchLabels: {app: private}}
  template:
    metadata: {labels: {app: private}}
    spec:
      terminationGracePeriodSeconds: 1
      imagePullSecrets: [{name: wrong}, {name: right}]
      containers: [{name: main, image: '$REGISTRY_HOST/private/web:1', ports: [{containerPort: 9, hostPort: 9}]}]
YAML
    expect_soon 20 "it says which Secret is missing" eval \
        "machine_exec m2 shoal describe deployment private | grep 'secrets/default/right not found'"
    login_secret right secret
    await_ready m1 5 "" 60
    # Every node has the image now, but another namespace cannot use it, either by name or by digest.
    digest=$(machine_exec m1 shoal get pods -o 'jsonpath={.items[0].status.containerStatuses[0].imageID}')
    machine_exec m1 shoal create namespace neighbor
    for name in "$REGISTRY_HOST/private/web:1" "$REGISTRY_HOST/private/web@${digest##*@}"; do
        neighbor_pod "p${#name}" "$name"
        expect_soon 20 "$name is not for it" neighbor_sees "p${#name}" 'ErrImagePull|ImagePullBackOff'
    done
    machine_exec m1 shoal delete namespace neighbor
    machine_exec m1 shoal delete deployment/private secret/wrong secret/right
    registry_remove m6
    remove_added_images
    then_clean
}

case_an_image_loaded_at_one_machine_runs_on_all() {
    given_cluster
    rm -f -- "$MACHINES_DIR/one.tar"
    skopeo --insecure-policy copy -q "docker-archive:$SHOAL_CACHE/images/busybox-1.tar" "docker-archive:$MACHINES_DIR/one.tar:once:1"
    cluster_load_image "$MACHINES_DIR/one.tar" m2
    machine_exec m1 shoal apply -f - <<'YAML'
apiVersion: apps/v1
kind: Deployment
metadata: {name: once}
spec:
  replicas: 5
  selector: {matchLabels: {app: once}}
  template:
    metadata: {labels: {app: once}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: 'once:1', command: [/bin/sleep, '1000'], ports: [{containerPort: 9, hostPort: 9}]}]
YAML
    await_ready m1 5
    machine_exec m1 shoal delete deployment once
    remove_added_images
}

# deploy_tag REPLICAS VERSION: deploys the tag "moving", with one replica per machine.
deploy_tag() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: moving}
spec:
  replicas: $1
  strategy: {type: Recreate}
  selector: {matchLabels: {app: moving}}
  template:
    metadata: {labels: {app: moving, version: '$2'}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: '$REGISTRY_HOST/moving', ports: [{containerPort: 9, hostPort: 9}]}]
YAML
}
image_ids() { pods m1 '[.items[] | select(ready) | .status.containerStatuses[0].imageID] | unique | join(" ")'; }
_runs_other_than() { [[ $(pods_ready m1) == 2 && -n $(image_ids) && $(image_ids) != "$1" ]]; }

case_a_moved_tag_gives_one_version_the_same_bytes() {
    local before index
    given_cluster
    registry_start m6
    cp -- "$SHOAL_CACHE"/images/web-[12].tar "$MACHINES_DIR/shared/"
    registry_push m6 "oci-archive:$MACHINES_DIR/shared/web-1.tar" moving:latest
    index=$(registry_index m6 moving:latest)
    deploy_tag 1 1
    await_ready m1 1
    before=$(image_ids)
    expect_match "the multi-architecture index" "$index" "$before"
    registry_push m6 "oci-archive:$MACHINES_DIR/shared/web-2.tar" moving:latest
    deploy_tag 2 1
    await_ready m1 2
    expect_equal "the images of one version" "$before" "$(image_ids)"
    deploy_tag 2 2
    expect_soon 30 "another version gets what the tag means now" _runs_other_than "$before"
    deploy_tag 2 1
    expect_soon_equal 30 "the versions of the pods" "1 1" pods m1 '[.items[] | select(ready) | .metadata.labels.version] | join(" ")'
    expect_equal "the images after going back, when no pod of that version was left" "$before" "$(image_ids)"
    machine_exec m1 shoal delete deployment moving
    registry_remove m6
    remove_added_images
    then_clean
}

case_a_build_asks_for_a_newer_base_only_with_pull() {
    local context=$MACHINES_DIR/shared/context
    given_disposable_cluster
    registry_start m6
    cp -- "$SHOAL_CACHE"/images/{busybox,web}-1.tar "$MACHINES_DIR/shared/"
    mkdir -p "$context"
    printf 'FROM %s/base:1\nENV BUILT=1\n' "$REGISTRY_HOST" >"$context/Dockerfile"
    registry_push m6 "docker-archive:$MACHINES_DIR/shared/busybox-1.tar" base:1
    machine_exec m1 shoal image build -t app:1 "$context"
    registry_push m6 "oci-archive:$MACHINES_DIR/shared/web-1.tar" base:1
    expect_no_match "an ordinary build" pulling "$(machine_exec m1 shoal image build -t app:1 "$context")"
    machine_exec m1 shoal run --rm app:1 sh -c 'test ! -e /etc/nginx'
    expect_match "--pull" pulling "$(machine_exec m1 shoal image build --pull -t app:1 "$context")"
    expect_match "the new base" nginx "$(machine_exec m1 shoal run --rm app:1 -v 2>&1)"
}
