# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.
# Builds by the users of a namespace, from m6, which has no agent.
# shellcheck source=tests/lib/kubectl.sh
source "$SHOAL_ROOT/tests/lib/kubectl.sh"

# _tenant CREDENTIAL ARGUMENT...: runs shoal as an unprivileged user.
_tenant() {
    machine_exec m6 setpriv --reuid=65534 --regid=65534 --clear-groups env "KUBECONFIG=$MACHINES_DIR/shared/$1.conf" shoal "${@:2}"
}

# _given_tenants NAMESPACE...: creates each with a credential of the same name, and an empty $context.
_given_tenants() {
    local name
    for name in "$@"; do
        machine_exec m1 shoal create namespace "$name"
        kubeconfig_make "$name" --role edit --namespace "$name"
    done
    context=$MACHINES_DIR/shared/context
    mkdir -p "$context"
}

# _build CREDENTIAL STEPS [OPTION...]: builds the steps on top of BusyBox.
_build() {
    printf 'FROM shoal.example/busybox:1\n%s\n' "$2" >"$context/Dockerfile"
    _tenant "$1" image build "${@:3}" "$context"
}

_build_pods() { machine_exec m1 shoal get pods -A -l shoal.dev/build -o name 2>/dev/null; }
_build_node() { machine_exec m1 shoal get pods -A -l shoal.dev/build -o 'jsonpath={.items[0].spec.nodeName}'; }
_image_objects() { machine_exec m1 shoal get images.shoal.dev -o json | jq -r '.items[].image | select(startswith("namespaces."))'; }

_remove_tenants() {
    local name
    for name in "$@"; do
        machine_exec m1 shoal access revoke "$name"
        machine_exec m1 shoal delete namespace "$name"
    done
    expect_soon 30 "the images are deleted with their namespaces" eval '[[ -z $(_image_objects) ]]'
    remove_added_images
}

case_a_tenant_builds_an_image_that_only_its_namespace_uses() {
    local context
    given_cluster
    _given_tenants red
    echo hello >"$context/greeting"
    echo greeting >"$context/ignored"
    chmod 0 "$context/ignored" # Reading it would fail the build.
    echo ignored >"$context/.dockerignore"
    _build red $'COPY . /files/\nRUN nslookup kubernetes.default.svc.cluster.local' -t shoal.example/busybox:1
    expect_equal "the image in its namespace" hello "$(_tenant red run localhost/shoal.example/busybox:1 cat /files/greeting)"
    expect_fail 1 _tenant red run shoal.example/busybox:1 cat /files/greeting
    expect_fail 1 machine_exec m2 shoal run --rm shoal.example/busybox:1 cat /files/greeting
    expect_fail 1 _tenant red image pull "sha256:$(printf '0%.0s' {1..64})"
    expect_match "the list" '^shoal.example/busybox:1 ' "$(_tenant red image list --no-headers)"
    _remove_tenants red
}

_attack_the_node() {
    local port=8099 address
    machine_spawn m1 loopback python3 -m http.server --bind 127.0.0.1 "$port"
    machine_spawn m6 web python3 -m http.server --directory "$context" "$port"
    address=http://$(machine_address m6):$port/Dockerfile
    await 30 machine_exec m1 curl -sf -o /dev/null "http://127.0.0.1:$port"
    await 30 machine_exec m1 curl -s -o /dev/null "$address"

    _build red "ADD $address /added"$'\n'"RUN wget -qO- $address && ! timeout 5 wget -O- http://127.0.0.1:$port"
    expect_fail 1 _build red 'RUN true' --network host
    expect_match "the host's network" 'hostNetwork' "$output"
    printf 'FROM shoal.example/busybox:1\nRUN wget -O /dev/null http://127.0.0.1:%s\n' "$port" >"$context/Dockerfile"
    machine_exec m1 shoal image build --network host "$context"

    ln -s /etc/machine-id "$context/absolute"
    ln -s ../images/index.json "$context/relative"
    expect_fail 1 _build red 'COPY absolute /'
    expect_fail 1 _build red 'COPY relative /'
    rm -- "$context/absolute" "$context/relative"
    _build red 'RUN test ! -e /var/lib/shoal && test ! -e /data && ! mount -t tmpfs none /tmp'

    machine_exec m1 shoal apply -n red -f - <<'YAML'
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: closed}, spec: {podSelector: {}, policyTypes: [Egress]}}
YAML
    expect_fail 1 _build red "RUN timeout 3 wget -O- $address || exit 9"
    expect_match "RUN under a policy" 'RUN: exit status 9' "$output"
    expect_fail 1 _build red "ADD $address /blocked"
    machine_exec m1 shoal delete -n red networkpolicy closed
    machine_signal m1 loopback TERM
    machine_signal m6 web TERM
}

_attack_the_limits() {
    expect_fail 1 _build red 'RUN head -c 300000000 /dev/zero | tail' --memory 100Mi
    expect_match "the memory limit" 'out of memory|memory limit' "$output"
    expect_fail 1 _build red 'RUN head -c 30000000 /dev/zero >/big && sleep 300' --disk 10Mi
    expect_match "the disk limit" 'evicted' "$output"

    machine_exec m1 shoal apply -n red -f - <<'YAML'
{apiVersion: v1, kind: ResourceQuota, metadata: {name: small}, spec: {hard: {limits.memory: 1Gi}}}
YAML
    expect_fail 1 _build red 'RUN true'
    expect_match "the quota" 'exceeded quota.*--memory' "$output"
    machine_exec m1 shoal apply -n red -f - <<'YAML'
{apiVersion: v1, kind: LimitRange, metadata: {name: small}, spec: {limits: [{type: Container, default: {memory: 200Mi}}]}}
YAML
    _build red 'RUN true'

    machine_exec m1 shoal label namespace red pod-security.kubernetes.io/enforce=restricted
    expect_fail 1 _build red 'RUN echo root'
    expect_match "RUN as root in a restricted namespace" 'runAsNonRoot|root' "$output"
    _build red $'USER 1000\nRUN grep "CapBnd:.0*$" /proc/self/status && grep "NoNewPrivs:.1" /proc/self/status'
    machine_exec m1 shoal label namespace red pod-security.kubernetes.io/enforce-

    kubeconfig_make viewer --role view --namespace red
    expect_fail 1 _build viewer 'RUN true'
    expect_match "a viewer" 'forbidden' "$output"
    machine_exec m1 shoal access revoke viewer
}

_attack_another_namespace() {
    local stored digest name steps=$'RUN --mount=type=cache,target=/c ls /c && touch /c/private && echo $RANDOM$$ >/value'
    _build red "$steps" -t web
    expect_match "the namespace's own cache" 'cached' "$(_build red "$steps" -t web)"
    digest=$(_tenant red image list -o json | jq -r '.items[0].manifest')
    stored=namespaces.shoal.dev/red:${digest#sha256:}
    _tenant red image save web | _tenant red image load -
    output=$(_build blue "$steps")
    [[ $output != *cached* && $(grep -c private <<<"$output") == 1 ]] || fail "another namespace's cache was used: $output"
    for name in "$stored" "$digest" "m1:9/web@$digest"; do
        expect_fail 1 _build blue "COPY --from=$name /value /"
        expect_fail 1 _tenant blue image save "$name" -o /dev/null
        expect_fail 125 _tenant blue run "$name" cat /value
    done
    expect_fail 1 _tenant blue image rm web
    expect_fail 1 _tenant blue image rm shoal.example/busybox:1
    expect_fail 1 _tenant blue image list -n red
    _tenant blue image load - <"$SHOAL_CACHE/images/busybox-1.tar"
    _tenant blue run localhost/shoal.example/busybox:1 true
    _tenant blue image rm shoal.example/busybox:1
    machine_exec m1 shoal run --rm shoal.example/busybox:1 true
    _tenant red run web cat /value
}

# _start_endless_build: sets `node` once its step is running.
_start_endless_build() {
    printf 'FROM shoal.example/busybox:1\nRUN sleep 7777\n' >"$context/Dockerfile"
    machine_spawn m6 build env "KUBECONFIG=$MACHINES_DIR/shared/red.conf" shoal image build "$context"
    expect_soon 60 "the step runs" eval 'node=$(_build_node) && machine_exec "$node" pgrep -fx "sleep 7777"'
    node=$(_build_node)
}

_expect_no_build() {
    expect_soon 90 "$1: the pod is deleted" eval '[[ -z $(_build_pods) ]]'
    expect_soon 30 "$1: no process is left" eval '! machine_exec "$node" pgrep -f "^sleep 7777|^shoal builder"'
    expect_soon 30 "$1: no files are left" eval '[[ -z $(machine_exec "$node" find /var/lib/shoal -name scratch) ]]'
}

_interrupt_builds() {
    local node
    _start_endless_build
    machine_signal m6 build KILL
    _expect_no_build "the client was killed"

    _start_endless_build
    machine_signal "$node" agent TERM
    cluster_agent_start "$node"
    _expect_no_build "the agent was stopped"

    _start_endless_build
    machine_signal m6 build STOP # Only the restarted agent can delete the pod now.
    machine_signal "$node" agent KILL
    cluster_agent_start "$node"
    _expect_no_build "the agent was killed"
    machine_signal m6 build KILL
}

case_a_tenant_cannot_break_out_of_a_build() {
    local context
    given_disposable_cluster
    _given_tenants red blue
    _attack_the_node
    _attack_the_limits
    _attack_another_namespace
    _interrupt_builds
}

# _start_build_pod NAME: creates a pod in red, on m1, as a client other than shoal might.
_start_build_pod() {
    _tenant red apply -f - <<YAML
{apiVersion: v1, kind: Pod, metadata: {name: $1},
 spec: {nodeName: m1, restartPolicy: Never, containers: [{name: build, image: "builder.shoal.dev/pause:1"}]}}
YAML
    expect_soon 30 "the pod runs" eval "machine_exec m1 shoal get -n red pod $1 | grep Running"
}

case_a_build_context_cannot_be_a_link_to_the_image_store() {
    local context
    given_cluster
    _given_tenants red
    _start_build_pod linked
    expect_match "the result" 'context: Not a directory' "$(machine_exec m1 python3 - red linked images \
        $'FROM shoal.example/busybox:1\nRUN --mount=target=/stolen,source=layers ls /stolen' <"$SHOAL_ROOT/tests/lib/linked_context.py")"
    _remove_tenants red
}

case_a_build_step_cannot_use_devices_in_its_mounts() {
    local context
    given_cluster
    _given_tenants red
    _build red 'RUN --mount=type=cache,target=/cache --mount=target=/bind,rw \
        for d in /cache /bind; do touch $d/file && ! { mknod $d/null c 1 3 && cat $d/null; } || exit 9; done'
    _remove_tenants red
}

case_a_build_for_the_cluster_runs_apart_from_tenants() {
    local context
    given_cluster
    _given_tenants red
    printf 'FROM shoal.example/busybox:1\nRUN grep "^search kube-system.svc" /etc/resolv.conf\n' >"$context/Dockerfile"
    machine_exec m1 shoal image build --no-cache "$context"
    _start_build_pod planted
    expect_match "a tenant's pod" 'needs a Pod in kube-system' "$(machine_exec m1 python3 - red planted images \
        'FROM scratch' clusterWide=true <"$SHOAL_ROOT/tests/lib/linked_context.py" 2>&1)"
    _remove_tenants red
}

case_the_disk_limit_of_a_build_covers_its_image() {
    local context
    given_cluster
    _given_tenants red
    expect_fail 1 _build red 'RUN truncate -s 30M /sparse' --disk 10Mi
    expect_match "a sparse file" "disk limit" "$output"
    # The layer fits, but not together with its copy in the archive.
    expect_fail 1 _build red $'RUN head -c 7000000 /dev/urandom >/random\nRUN sleep 120' --disk 10Mi
    expect_match "the archive" evicted "$output"
    _build red 'RUN echo the base image does not count >/small' --disk 1Mi
    _remove_tenants red
}

case_a_waiting_build_ends_with_its_pod() {
    local context title others
    given_cluster
    _given_tenants red
    printf 'FROM shoal.example/busybox:1\nRUN sleep 7777\n' >"$context/Dockerfile"
    for title in first second; do machine_spawn m1 "$title" shoal image build -n red "$context"; done
    expect_soon 60 "two steps run" eval '[[ $(machine_exec m1 pgrep -cfx "sleep 7777") == 2 ]]'
    others=$(_build_pods)
    machine_spawn m1 third shoal image build -n red "$context"
    expect_soon 60 "the third build waits" grep -q waiting "$(machine_log m1 third)"
    _tenant red delete "$(_build_pods | grep -vxF "$others")"
    expect_soon 60 "the third build ends" grep -q "pod was stopped" "$(machine_log m1 third)"
    for title in first second; do machine_signal m1 "$title" KILL; done
    expect_soon 60 "the pods are deleted" eval '[[ -z $(_build_pods) ]]'
    _remove_tenants red
}

# _privileged NAME IMAGE: creates an administrator's pod in the namespace red.
_privileged() {
    machine_exec m1 shoal apply -n red -f - <<YAML
{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {terminationGracePeriodSeconds: 0,
  containers: [{name: main, image: "$2", command: [sleep, "1000"], securityContext: {privileged: true}}]}}
YAML
}
_state_of() { machine_exec m1 shoal get pod "$1" -n red -o 'jsonpath={.status.containerStatuses[0].state}'; }

case_the_images_of_a_namespace_are_guarded_and_restored() {
    local context digest object name
    local -a storage=("$MACHINES_DIR/shared/backups" --password-file "$MACHINES_DIR/shared/password")
    given_disposable_cluster
    _given_tenants red
    _build red 'RUN echo mine >/value' -t shoal.example/busybox:1
    digest=$(_tenant red image list -o json | jq -r '.items[0].manifest')

    expect_fail 1 _privileged by-tag localhost/shoal.example/busybox:1
    machine_exec m1 shoal label namespace red pod-security.kubernetes.io/enforce=privileged
    _privileged by-tag localhost/shoal.example/busybox:1
    _privileged by-digest "localhost/shoal.example/busybox:1@$digest"
    expect_soon 60 "a privileged pod rejects a tenant's tag" eval '[[ $(_state_of by-tag) == *"by digest"* ]]'
    expect_soon 60 "a privileged pod accepts a digest" eval '[[ $(_state_of by-digest) == *running* ]]'
    machine_exec m1 shoal delete pod -n red by-tag by-digest

    registry_start m6
    machine_exec m1 shoal image push -n red shoal.example/busybox:1 "$REGISTRY_HOST/pushed/red:1" \
        --username shoal --password-stdin <<<secret
    expect_equal "the pushed image in another namespace" mine "$(machine_exec m1 shoal run --rm "$REGISTRY_HOST/pushed/red:1" cat /value)"

    # Removing the object stands for a collection on the other side of a partition.
    object=namespaces.shoal.dev/red:${digest#sha256:}
    machine_exec m1 shoal apply -n red -f - <<YAML
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 0, selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}},
    spec: {containers: [{name: main, image: "localhost/shoal.example/busybox:1@$digest", command: [sleep, "1000"]}]}}}}
YAML
    expect_soon 60 "the object is removed" machine_exec m1 shoal image rm "$object"
    expect_soon 120 "the object is recovered" eval '[[ $(_image_objects) == *"$object"* ]]'

    mkdir "${storage[0]}"
    echo secret >"$MACHINES_DIR/shared/password"
    machine_exec m2 shoal backup configure "${storage[@]}" --schedule @yearly --force
    machine_exec m2 shoal backup run
    machine_exec m1 shoal delete namespace red
    expect_soon 30 "the images are deleted with their namespace" eval '[[ -z $(_image_objects) ]]'
    for name in m1 m2 m3; do
        expect_soon 150 "$name deletes its copy" eval '[[ $(machine_exec "$name" shoal image list -o json) != *namespaces.* ]]'
    done
    machine_exec m2 shoal restore --backup latest -n red
    expect_equal "the restored tag" mine "$(machine_exec m1 shoal run --rm -n red localhost/shoal.example/busybox:1 cat /value)"
    machine_exec m1 shoal scale -n red deployment/web --replicas 1
    machine_exec m1 shoal rollout status -n red deployment/web
}

# _as_robot NAME IMAGE: creates a Deployment in the namespace red, with the service account robot.
_as_robot() {
    machine_exec m1 shoal apply -n red -f - <<YAML
{apiVersion: apps/v1, kind: Deployment, metadata: {name: $1}, spec: {selector: {matchLabels: {app: $1}},
  template: {metadata: {labels: {app: $1}}, spec: {serviceAccountName: robot, terminationGracePeriodSeconds: 0,
    containers: [{name: main, image: "$2", command: [sleep, "1000"]}]}}}}
YAML
}
_pods_of() { machine_exec m1 shoal get pods -n red -l "app=$1" -o "jsonpath={.items[*].${2:-status.containerStatuses[0].state}}"; }

case_a_tenants_tag_never_gets_an_administrators_permissions() {
    local context digest output
    given_disposable_cluster
    _given_tenants red
    _build red 'RUN echo mine >/value' -t shoal.example/busybox:1
    digest=$(_tenant red image list -o json | jq -r '.items[0].manifest')

    expect_fail 1 machine_exec m1 shoal image build -n red --network host "$context"
    expect_match "a build on the host's network" "red is confined" "$output"
    machine_exec m1 shoal label namespace red pod-security.kubernetes.io/enforce=privileged
    output=$(machine_exec m1 shoal image build -n red --network host "$context" 2>&1) || true
    expect_equal "a build on the host's network rejects the tag" 1 "$(grep -c "by digest" <<<"$output")"
    printf 'FROM shoal.example/busybox:1@%s\nRUN true\n' "$digest" >"$context/Dockerfile"
    machine_exec m1 shoal image build -n red --network host "$context"

    machine_exec m1 shoal apply -n red -f - <<<'{apiVersion: v1, kind: ServiceAccount, metadata: {name: robot}}'
    machine_exec m1 shoal apply -f - <<YAML
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: robot},
  subjects: [{kind: ServiceAccount, name: robot, namespace: red}],
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}}
YAML
    _as_robot by-tag localhost/shoal.example/busybox:1
    _as_robot by-digest "localhost/shoal.example/busybox:1@$digest"
    expect_soon 60 "the account rejects the tag" eval '[[ $(_pods_of by-tag) == *"by digest"* ]]'
    expect_soon 60 "it accepts the digest" eval '[[ $(_pods_of by-digest) == *running* ]]'
}

_cached_count() { grep -c ' cached$' <<<"$1" || true; }

case_a_namespace_does_not_inherit_the_cache_of_its_name() {
    local context owner steps='RUN --mount=type=secret,id=key cp /run/secrets/key /key'
    given_cluster
    for owner in earlier later; do
        _given_tenants red
        echo "$owner" >"$context/key"
        _build red "$steps" -t web --secret "id=key,src=$context/key"
        expect_equal "the secret" "$owner" "$(_tenant red run --rm web cat /key)"
        expect_match "the namespace's own cache" cached "$(_build red "$steps" --secret "id=key,src=$context/key")"
        _remove_tenants red
    done
}

case_only_an_administrator_reuses_the_layers_of_the_cluster() {
    local context
    given_cluster
    _given_tenants red
    echo "$RANDOM" >"$context/unique"
    cat >"$context/Dockerfile" <<'END'
FROM shoal.example/busybox:1 AS hidden
COPY unique /hidden
FROM shoal.example/busybox:1
COPY --from=hidden /hidden /unique
RUN touch /public
RUN --mount=type=secret,id=key cat /run/secrets/key >/key || true
END
    machine_exec m1 env KEY=private shoal build -t shared:1 --secret id=key,env=KEY "$context"
    output=$(machine_exec m1 env "KUBECONFIG=$MACHINES_DIR/shared/red.conf" shoal build -t own "$context")
    expect_equal "the steps that a tenant reuses" 0 "$(_cached_count "$output")"

    machine_exec m1 shoal create namespace blue
    output=$(machine_exec m1 shoal build -n blue -t own "$context")
    expect_equal "the steps that an administrator reuses" $'COPY --from=hidden /hidden /unique\nRUN touch /public' \
        "$(sed -n 's/^[0-9/]* \(.*\)  cached$/\1/p' <<<"$output")"
    expect_equal "the secret of the cluster's build" "" "$(machine_exec m1 shoal run -n blue --rm own cat /key)"
    machine_exec m1 shoal delete namespace blue

    _build red 'RUN touch /planted'
    expect_equal "the steps of a tenant that the cluster reuses" 0 "$(_cached_count "$(machine_exec m1 shoal build "$context")")"
    _start_build_pod asking
    expect_match "a tenant's request for the cluster's cache" 403 "$(machine_exec m1 curl -sk -o /dev/null -w '%{http_code}' -X POST \
        -H "Authorization: Bearer $(awk '/token:/ {print $2}' "$MACHINES_DIR/shared/red.conf")" \
        "$(awk '/server:/ {print $2; exit}' "$MACHINES_DIR/shared/red.conf")/api/v1/namespaces/red/pods/asking/build?stdin=true&clusterCache=true")"
    _remove_tenants red
}
