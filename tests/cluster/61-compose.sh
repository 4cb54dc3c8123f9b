# shellcheck shell=bash
# `shoal up` and `shoal down`. tests/release/compose-apps compares them with Docker Compose.
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.

# compose_write PROJECT: replaces the project's file with stdin. SLEEPER stands for a service that does nothing, and
# SERVER for one that listens on port 80.
compose_write() {
    mkdir -p "$MACHINES_DIR/shared/$1"
    sed "s|SLEEPER|image: 'shoal.example/busybox:1', command: sleep 1000, init: true|g
        s|SERVER|image: 'shoal.example/busybox:1', command: httpd -f -p 80, init: true|g" >"$MACHINES_DIR/shared/$1/compose.yaml"
}
# compose_run PROJECT COMMAND...: runs on a node, or on the workstation to test the client-only build.
compose_run() {
    local -a where=(m1 env)
    if [[ -n ${SHOAL_CLIENT_BIN:-} ]]; then
        where=(m6 env KUBECONFIG="$(mktemp -p "$MACHINES_DIR/shared")")
        machine_exec m1 shoal kubeconfig >"${where[2]#*=}"
    fi
    machine_exec "${where[@]:0:2}" -C "$MACHINES_DIR/shared/$1" "${where[@]:2}" shoal "${@:2}" </dev/null
}
compose_pod() { pods m1 ".items[] | select(.metadata.labels.app == \"$1\" and .metadata.deletionTimestamp == null) | .metadata.uid"; }

case_up_changes_only_what_the_file_changed() {
    local before said
    given_cluster
    compose_write one <<'YAML'
services:
  kept: {SLEEPER, depends_on: {setup: {condition: service_completed_successfully}}}
  setup: {image: 'shoal.example/busybox:1', command: 'true'}
  edited: {SLEEPER, configs: [note]}
  follower: {SLEEPER, depends_on: {edited: {condition: service_started, restart: true}}}
  removed: {SERVER, volumes: ["data:/data"], ports: ["8081:80"]}
  optional: {SLEEPER, profiles: [extra]}
configs: {note: {content: first}}
volumes: {data: {}}
YAML
    compose_run one up --profile extra
    before=$(compose_pod kept && compose_pod setup && compose_pod optional)
    said=$(compose_pod follower)
    sed -i 's/first/second/; s/removed: .*/added: {image: "shoal.example\/web:1", ports: ["8081:8080"]}/' \
        "$MACHINES_DIR/shared/one/compose.yaml"
    expect_match "a dry run" 'removed deleted .dry run' "$(compose_run one up --dry-run)"
    machine_exec m1 shoal get deployment removed
    expect_match "the volume" 'data kept' "$(compose_run one up)"
    expect_equal "the other pods" "$before" "$(compose_pod kept && compose_pod setup && compose_pod optional)"
    expect_no_match "the pod that follows its dependency" "$said" "$(compose_pod follower)"
    expect_equal "the configuration" second "$(machine_exec m1 shoal exec deployment/edited -- cat /note </dev/null)"
    expect_soon 20 "the port has moved" machine_exec m6 curl -sSf -m 5 http://m2:8081/
    expect_fail 1 machine_exec m1 shoal get deployment removed
    sed -i "s/'true'/echo again/" "$MACHINES_DIR/shared/one/compose.yaml"
    expect_match "a changed Job" 'setup deleted.*setup created.*setup completed' "$(compose_run one up)"
    expect_match "a volume that is not in the file" 'data kept' "$(compose_run one down --volumes)"
    machine_exec m1 shoal delete pvc -l shoal.dev/compose-project=one
    then_clean
}

# tests/release/compose-revisions has the slower checks.
case_a_failed_up_returns_to_the_version_that_ran() {
    local project=$MACHINES_DIR/shared/back
    given_cluster
    compose_write back <<'YAML'
services:
  web:
    image: shoal.example/busybox:1
    init: true
    deploy: {replicas: 2} # The failed version takes the place of one.
    environment: [MODE]
    configs: [note]
    command: [sh, -c, '[ $$MODE != typo ] && echo $$MODE `cat /note` >/tmp/index.html && exec httpd -f -p 80 -h /tmp']
    ports: ["8081:80"]
  removed: {SLEEPER}
configs: {note: {content: first}}
YAML
    # new_pods_serve TEXT
    new_pods_serve() {
        machine_exec m1 shoal delete pod -l app=web
        expect_soon 20 "the replacements serve '$1'" eval "[[ \$(machine_exec m6 curl -sS -m 1 http://m2:8081/) == '$1' ]]"
    }
    echo MODE=good >"$project/.env"
    compose_run back up
    echo MODE=typo >"$project/.env"
    sed -i 's/first/second/; s/\b80\b/90/; s/removed:/added:/' "$project/compose.yaml"
    # The timeout includes the writes. The command says what it waits for only 3 s after them.
    expect_fail 1 compose_run back up --timeout 8s
    expect_match "what it waits for" 'Waiting: service web: ' "$output"
    expect_match "the way back" 'Reverting the changes.*web ready' "$output"
    expect_match "an undo" 'already reverted' "$(machine_exec m1 shoal rollout undo deployment/web)"
    expect_equal "the services" "removed web" "$(machine_exec m1 shoal get deployments -o 'jsonpath={.items[*].metadata.name}')"
    new_pods_serve "good first"
    machine_exec m1 shoal rollback back
    expect_match "the revisions" '1 .*complete.*2 .*reverted.*3 .*complete +rollback to revision 1' "$(compose_run back rollback --list)"
    compose_run back down
    then_clean
}

case_compose_names_keep_their_addresses() {
    local address before
    given_disposable_cluster
    compose_write one <<'YAML'
services:
  web:
    build:
      dockerfile_inline: |
        FROM shoal.example/busybox:1
        VOLUME /site
        HEALTHCHECK --interval=1s CMD test -e /site/ready
    command: sh -c 'mkdir -p /site; echo first >/site/index.html; httpd -p 8000 -h /site; sleep 4; touch /site/ready; sleep 1000'
    init: true
    networks: [back]
  proxy: {SERVER, ports: ["8081:80"], networks: [back, front], depends_on: {web: {condition: service_healthy}}}
  outsider: {SLEEPER, networks: [front]}
networks: {back: {internal: true}, front: {}}
YAML
    expect_match "the image's VOLUME" 'web-image-site created' "$(compose_run one up 2>&1)"
    before=$(pods m1 '[.items[] | {(.metadata.labels.app): (.status.containerStatuses[0].state.running.startedAt | fromdate)}] | add | .proxy - .web')
    ((before >= 4)) || fail "proxy started $before s after web, which was not healthy yet"
    address=$(machine_exec m1 shoal get service web -o 'jsonpath={.spec.clusterIP}')
    fetch() { machine_exec m1 shoal exec "deployment/$1" -- timeout 2 wget -q -O - "http://$2:8000/" </dev/null; }
    expect_soon 20 "the name leads to an unlisted port" fetch proxy web
    expect_match "the address" "$address" "$(machine_exec m1 shoal exec deployment/proxy -- nslookup web.default.svc.cluster.local </dev/null)"
    ! fetch outsider "$address" || fail "the cluster IP bypasses the NetworkPolicy"
    before=$(compose_pod proxy)
    sed -i 's/first/second/' "$MACHINES_DIR/shared/one/compose.yaml"
    compose_run one up --no-build
    expect_soon 20 "the old address leads to the new pod" eval '[[ $(fetch proxy "$address") == second ]]'
    expect_equal "the client" "$before" "$(compose_pod proxy)"
}

case_up_and_down_leave_other_projects_alone() {
    local claim
    given_cluster
    compose_write one <<<'{services: {db: {SLEEPER, volumes: ["data:/data"]}}, volumes: {data: {}}}'
    compose_write two <<<'{services: {app: {SLEEPER}, db: {SLEEPER}}}'
    compose_run one up
    expect_fail 1 compose_run two down --volumes
    expect_match "the other project" 'has nothing of project two' "$output"
    claim=$(machine_exec m1 shoal get pvc -o 'jsonpath={.items[0].metadata.name}')
    compose_write two <<<"{services: {app: {SLEEPER, volumes: ['$claim:/data:ro']}}, volumes: {$claim: {external: true}}}"
    compose_run two up
    expect_match "a volume in use" 'kept: pod app-' "$(compose_run one down --volumes)"
    compose_run two down --volumes
    expect_match "the volume" "$claim deleted" "$(compose_run one down --volumes)"
    then_clean
}

case_up_explains_why_services_are_not_ready() {
    given_cluster
    compose_write one <<'YAML'
services:
  crashing: {image: 'shoal.example/busybox:1', command: "sh -c 'echo no such table; sleep 1; exit 3'", restart: always}
  huge: {SLEEPER, mem_reservation: 4000g}
  dependent: {SLEEPER, depends_on: [huge]}
  hopeful: {SLEEPER, depends_on: {huge: {condition: service_started, required: false}}}
YAML
    expect_fail 1 compose_run one up
    printf '%s\n' "$output"
    expect_match "the crash" 'crashing is not ready.*\| no such table' "$output"
    expect_match "the pending pod" 'huge is not ready: [^|]*memory' "$output"
    expect_match "the optional dependency" 'hopeful ready' "$output"
    expect_no_match "the required dependency" 'service dependent created' "$output"
    compose_run one down
    then_clean
}

# Only the check of the URLs connects to a second port. That of `slow` makes it last.
case_up_fails_for_a_crash_while_it_checks_the_urls() {
    given_disposable_cluster
    compose_write one <<'YAML'
services:
  brittle:
    image: shoal.example/busybox:1
    command: sh -c '[ ! -e /data/hit ] && httpd -p 80 && nc -l -p 81 -e touch /data/hit; echo gone; exit 1'
    ports: ['8171:80', '8172:81']
    volumes: [/data]
  slow:
    image: shoal.example/busybox:1
    init: true
    command: sh -c 'httpd -p 80; nc -ll -p 81 -e sleep 9'
    ports: ['8173:80', '8174:81']
    depends_on: [brittle]
YAML
    expect_fail 1 compose_run one up
    expect_match "the crash" 'brittle ready.*brittle is not ready' "$output"
}

case_up_fails_for_a_late_crash_and_an_exhausted_health_check() {
    local before
    given_cluster
    compose_write one <<<'{services: {worker: {SLEEPER, restart: always}, checked: {SLEEPER}}}'
    compose_run one up
    before=$(compose_pod worker)
    compose_write one <<'YAML'
services:
  worker: {image: 'shoal.example/busybox:1', command: "sh -c 'sleep 3; echo KeyError; exit 1'", restart: always}
  checked: {SLEEPER, healthcheck: {test: 'curl localhost', interval: 1s, retries: 2}}
YAML
    expect_fail 1 compose_run one up
    printf '%s\n' "$output"
    expect_match "the crash" 'worker is not ready.*\| KeyError' "$output"
    expect_match "the check" 'checked is not ready: health check failed for too long.*Reverting' "$output"
    expect_equal "the working version" "$before" "$(compose_pod worker)"
    compose_run one down
    then_clean
}

# compose_editor COMMAND...: runs shoal in the project "one", without root and outside the cluster.
compose_editor() {
    machine_exec m6 setpriv --reuid 65534 --regid 65534 --clear-groups env -C "$MACHINES_DIR/shared/one" \
        KUBECONFIG="$MACHINES_DIR/shared/editor.conf" TOKEN=herring shoal "$@" </dev/null
}

case_up_builds_for_the_editor_of_one_namespace() {
    local before
    discard_cluster # A tenant cannot take a port that an earlier case used in the last 15 minutes.
    given_disposable_cluster
    machine_exec m1 shoal create namespace team
    machine_exec m1 shoal access create editor --role edit --namespace team
    machine_exec m1 shoal kubeconfig --access editor >"$MACHINES_DIR/shared/editor.conf"
    chown 65534 "$MACHINES_DIR/shared/editor.conf"
    compose_write one <<'YAML'
services:
  web:
    build:
      secrets: [token]
      dockerfile_inline: |
        FROM shoal.example/busybox:1
        RUN --mount=type=secret,id=token mkdir /site && cat /run/secrets/token >/site/index.html
    command: httpd -f -p 8000 -h /site
    init: true
    volumes: ["site:/site"]
    ports: ["8191:8000"]
secrets: {token: {environment: TOKEN}}
volumes: {site: {}}
YAML
    expect_match "the URL" 'web +http://[0-9.]+:8191' "$(compose_editor up)"
    expect_soon 20 "the page" eval '[[ $(machine_exec m6 curl -sS -m 5 http://m3:8191/) == herring ]]'
    before=$(compose_editor get pods -o name)
    compose_editor up
    compose_editor up --no-build
    expect_equal "the pods" "$before" "$(compose_editor get pods -o name)"
    compose_write two <<<'{services: {other: {SERVER, ports: ["8191:80"]}}}'
    expect_fail 1 compose_run two up
    expect_match "a port that is taken" 'port 8191 is in use' "$output"
    compose_editor down --volumes
    expect_equal "what is left" '' "$(machine_exec m1 shoal get deployment,service,secret,pvc -n team -o name 2>/dev/null)"
}

case_directories_of_the_host_are_never_seeded() {
    local host=$MACHINES_DIR/shared/host name said
    given_disposable_cluster
    mkdir -p "$host"/{direct,static}
    said=$(machine_exec m1 shoal apply -f - 2>&1 <<YAML
apiVersion: v1
kind: PersistentVolume
metadata: {name: static}
spec: {capacity: {storage: 1Mi}, accessModes: [ReadWriteOnce], hostPath: {path: $host/static}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: static}
spec: {volumeName: static, storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: seeded, annotations: {shoal.dev/seed-volumes: "direct,static,own"}}
spec:
  volumes: [{name: direct, hostPath: {path: $host/direct}}, {name: static, persistentVolumeClaim: {claimName: static}}, {name: own, emptyDir: {}}]
  containers:
$(for name in direct static own; do
        echo "  - {name: $name, image: 'shoal.example/busybox:1', command: [sleep, '1000'], volumeMounts: [{name: $name, mountPath: /etc}]}"
    done)
YAML
    )
    expect_match "the warning" 'volumes.0.: .*only a PVC or an emptyDir' "$said"
    await_ready m1 1
    machine_exec m1 shoal exec seeded -c own -- test -e /etc/passwd </dev/null
    expect_equal "copies on the host" '' "$(find "$host" -name passwd -o -name '*.seed')"
}

case_up_runs_a_built_image_with_a_directory_of_the_host() {
    local before name
    given_disposable_cluster
    # Any user of the namespace can shadow the base image like this.
    mkdir -p "$MACHINES_DIR/shared/tenant"
    printf 'FROM shoal.example/busybox:1\nRUN touch /tenant\n' >"$MACHINES_DIR/shared/tenant/Dockerfile"
    compose_run tenant image build -n default -t shoal.example/busybox:1 .
    compose_write one <<'YAML'
x-sleeper: &sleeper {command: sleep 1000, init: true}
x-build: &build {dockerfile_inline: "FROM shoal.example/busybox:1\nRUN touch /built"}
services:
  web: {<<: *sleeper, build: *build, volumes: ["/sys:/host:ro"]}
  lender: {<<: *sleeper, build: *build, image: lent}
  borrower: {<<: *sleeper, image: lent, volumes: ["/sys:/host:ro"]}
  plain: {<<: *sleeper, build: *build}
YAML
    compose_run one up
    expect_match "the volume" hostPath "$(machine_exec m1 shoal get deployment web -o json)"
    expect_match "the image" compose.shoal.dev/default/web:built-one@sha256: "$(machine_exec m1 shoal get deployment web -o json)"
    compose_run one exec deployment/plain -- test -e /tenant
    for name in web borrower; do
        compose_run one exec "deployment/$name" -- test -e /built -a ! -e /tenant
    done
    before=$(compose_run one get pods -l '!shoal.dev/build' -o name)
    compose_run one up
    compose_run one up --no-build
    expect_equal "the pods" "$before" "$(compose_run one get pods -l '!shoal.dev/build' -o name)"
    # A service that gains privileges does not keep the namespace's image.
    sed -i '/plain:/s|}$|, volumes: ["/sys:/host:ro"]}|' "$MACHINES_DIR/shared/one/compose.yaml"
    compose_run one up --no-build --wait=false
    expect_equal "the kept image" compose.shoal.dev/default/plain:built-one \
        "$(compose_run one get deployment plain -o 'jsonpath={.spec.template.spec.containers[0].image}')"
}

_compose_follows_a_rebuilt_image() {
    local version before
    compose_write rebuilt <<<"{services: {web: {image: '$1', command: sleep 1000, init: true}}}"
    for version in 1 2 3; do
        printf 'FROM shoal.example/busybox:1\nENV VERSION=%s\n%s\n' "$1-$version" "${instruction:-}" \
            >"$MACHINES_DIR/shared/rebuilt/Dockerfile"
        compose_run rebuilt image build -t "$@" .
        expect_no_match "a dry run" 'web unchanged' "$(compose_run rebuilt up --dry-run)"
        compose_run rebuilt up
        expect_match "the image of web" "VERSION=$1-$version" "$(compose_run rebuilt exec web env)"
        before=$(compose_pod web)
        expect_match "a repeated up" 'web unchanged' "$(compose_run rebuilt up)"
        expect_equal "the pod" "$before" "$(compose_pod web)"
    done
}

case_up_replaces_a_service_whose_image_was_built_again() {
    given_disposable_cluster
    _compose_follows_a_rebuilt_image shoal.example/rebuilt:1
    _compose_follows_a_rebuilt_image rebuilt -n default
    compose_run rebuilt down
    instruction='VOLUME /data' _compose_follows_a_rebuilt_image shoal.example/with-volume:1
}

# _compose_blob TYPE FILE: adds the file to the OCI layout in the current directory, and prints its descriptor.
_compose_blob() {
    local hash
    hash=$(sha256sum <"$2" | cut -d' ' -f1)
    cp -- "$2" "blobs/sha256/$hash"
    printf '{"mediaType": "application/vnd.oci.image.%s", "digest": "sha256:%s", "size": %d}' "$1" "$hash" "$(stat -c %s "$2")"
}

# The node has this image under another manifest too, so the pod reports another digest than the one that was loaded.
case_up_keeps_a_service_whose_image_has_two_digests() {
    local directory=$MACHINES_DIR/shared/indexed digest
    given_disposable_cluster
    compose_write indexed <<<'{services: {web: {image: "shoal.example/indexed:1", command: sleep 1000, init: true,
        deploy: {placement: {constraints: [node.hostname == m1]}}}}}'
    machine_exec m1 shoal image save shoal.example/busybox:1 | tar -C "$directory" -x
    mkdir -p "$directory/blobs/sha256"
    cd -- "$directory" || return
    jq -n --argjson config "$(_compose_blob config.v1+json "$(jq -r '.[0].Config' manifest.json)")" \
        --argjson layer "$(_compose_blob layer.v1.tar "$(jq -r '.[0].Layers[0]' manifest.json)")" \
        '{schemaVersion: 2, config: $config, layers: [$layer]}' >inner
    _compose_blob manifest.v1+json inner | jq --arg architecture "$(host_architecture)" \
        '{schemaVersion: 2, manifests: [.platform = {os: "linux", architecture: $architecture}]}' >outer
    _compose_blob index.v1+json outer |
        jq '{schemaVersion: 2, manifests: [.annotations = {"io.containerd.image.name": "shoal.example/indexed:1"}]}' >index.json
    digest=$(jq -r '.manifests[0].digest' outer)
    echo '{"imageLayoutVersion": "1.0.0"}' >oci-layout
    cd -- "$OLDPWD" || return
    tar -C "$directory" -cf "$directory/image.tar" oci-layout index.json blobs
    machine_exec m1 shoal image load "$directory/image.tar"
    compose_run indexed up
    expect_no_match "the digest that the pod reports" "$digest" "$(pods m1 '.items[].status.containerStatuses[]?.imageID')"
    expect_match "a repeated up" 'web unchanged' "$(compose_run indexed up)"
}

case_up_uploads_large_directories() {
    local dir before said
    given_disposable_cluster
    compose_write big <<'YAML'
services:
  reader: {SLEEPER, user: '1000', volumes: ['./models:/m:ro', './models/a.gguf:/a:ro']}
  writer: {SLEEPER, user: '1000', volumes: ['./state:/w']}
YAML
    dir=$MACHINES_DIR/shared/big
    mkdir -p "$dir/models/sub/empty"
    head -c 2000000 /dev/urandom >"$dir/models/a.gguf"
    echo 1 | tee "$dir/models/sub/"{run,gone,edited} >/dev/null
    chmod 700 "$dir/models/sub/run"
    ln -s /bin "$dir/models/link"
    cp -a "$dir/models" "$dir/state"
    head -c 17000000 /dev/urandom >"$dir/models/part"
    head -c 4000000 /dev/urandom | split -b 20000 - "$dir/models/x"
    compose_run big up
    compose_run big exec deployment/reader -- sh -ec 'test -s /a -a -x /m/sub/run -a -L /m/link -a -d /m/sub/empty'
    compose_run big exec deployment/writer -- sh -ec 'test -x /w/sub/run -a -L /w/link; echo mine >>/w/a.gguf'
    before=$(compose_pod reader && compose_pod writer)
    expect_no_match "an unchanged project" Uploaded "$(compose_run big up 2>&1)"
    expect_equal "the pods" "$before" "$(compose_pod reader && compose_pod writer)"
    echo 2 | tee -a "$dir/state/a.gguf" | tee "$dir"/{models,state}/sub/edited >/dev/null
    rm "$dir"/{models,state}/sub/gone
    mv "$dir/models/"{part,renamed}
    echo 2 | tee "$dir/models/xa"? >/dev/null
    expect_fail 1 compose_run big up
    said=$output
    expect_match "the changes" 'models: sent [0-9]{1,2}Ki' "$said"
    expect_match "the warning" 'service writer: Kept files .*: a.gguf' "$said"
    expect_equal "the files" "$(cat "$dir/models/"{renamed,x??} | md5sum)" \
        "$(compose_run big exec deployment/reader -- sh -c 'ls -A /m | grep git; cat /m/renamed /m/x?? | md5sum')"
    compose_run big exec deployment/reader -- sh -ec 'grep 2 /m/sub/edited; test ! -e /m/sub/gone'
    compose_run big exec deployment/writer -- sh -ec 'grep 2 /w/sub/edited; test ! -e /w/sub/gone; tail -c 5 /w/a.gguf | grep mine'
    compose_run big rollback
    compose_run big exec deployment/reader -- grep 1 /m/sub/gone
    compose_run big exec deployment/writer -- sh -ec 'grep 1 /w/sub/gone; tail -c 5 /w/a.gguf | grep mine'
}

# Removing a tag collects its image at once, unless something needs it.
case_a_project_revision_keeps_its_upload() {
    local reference
    given_disposable_cluster
    compose_write old <<<"services: {gone: {SLEEPER, volumes: ['./f:/f:ro']}}"
    head -c 600000 /dev/urandom >"$MACHINES_DIR/shared/old/f"
    compose_run old up
    reference=$(compose_run old get deployment gone -o 'jsonpath={.spec.template.spec.volumes[0].image.reference}')
    compose_run old delete deployment gone --cascade=foreground
    await_no_pods m1
    sleep 3 # The workload's own revisions are collected after it.
    compose_run old image rm -n default "${reference%@*}"
    expect_match "the images" "${reference: -64:12}" "$(compose_run old image list -n default)"
}

_compose_as_ci() { machine_exec m1 env -C "$MACHINES_DIR/shared/store" KUBECONFIG=../ci.conf shoal "$@" -n store </dev/null; }
case_a_project_with_a_loopback_port_takes_a_confined_editor() {
    given_disposable_cluster
    machine_exec m1 shoal create namespace store
    compose_write store <<<'services: {db: {SERVER, ports: ["127.0.0.1:5439:80"]}}'
    compose_run store up -n store
    expect_match "the grants" 'host-port 5439' "$(machine_exec m1 shoal access create ci --role edit --namespace store 2>&1 >/dev/null)"
    machine_exec m1 shoal kubeconfig --access ci >"$MACHINES_DIR/shared/ci.conf"
    compose_write store <<<'services: {db: {SERVER, ports: ["127.0.0.1:5439:80"], environment: [VERSION=2]}}'
    _compose_as_ci up
    compose_write store <<<'services: {db: {SERVER, ports: ["127.0.0.1:22:80"]}}'
    expect_fail 1 _compose_as_ci up
    expect_match "another port" 'access grant store --host-port 22' "$output"
    compose_write store <<<'services: {db: {SERVER, privileged: true}}'
    expect_fail 1 _compose_as_ci up
    expect_match "a privileged service" 'is confined' "$output"
}

case_rollback_and_restart_take_one_service() {
    local before
    given_cluster
    _versions() { for service in api db; do compose_run single exec "$service" sh -c 'echo $VERSION'; done | xargs; }
    _deploy() {
        compose_write single <<<"services: {api: {SLEEPER, environment: [VERSION=$1]}, db: {SLEEPER, environment: [VERSION=$1]}}"
        compose_run single up
    }
    _deploy 1
    _deploy 2
    compose_run single rollback api
    expect_equal "the versions" "1 2" "$(_versions)"
    expect_match "the service's revisions" 'REVISION.*2 .*3 ' "$(compose_run single rollback api --list)"
    machine_exec m1 shoal rollback deployment/db
    expect_equal "the versions" "1 1" "$(_versions)"
    _deploy 2
    expect_equal "the versions after the next up" "2 2" "$(_versions)"

    before=$(compose_pod db)
    machine_exec m1 shoal restart deployment/db
    [[ $(compose_pod db) != "$before" ]] || fail "the pod was not replaced"
    expect_fail 1 compose_run single logs ap
    expect_match "a misspelled service" 'did you mean api' "$output"
    compose_run single down
}

case_the_builds_of_a_project_are_previewed_listed_and_removed() {
    local directory=$MACHINES_DIR/shared/made version said
    given_disposable_cluster
    compose_write made <<'YAML'
services:
  api: {build: ., command: sleep 1000, init: true}
  named: {build: ., image: chosen, command: sleep 1000, init: true}
  borrower: {image: chosen, command: sleep 1000, init: true}
  follower: {SLEEPER, depends_on: {api: {condition: service_started, restart: true}}}
  plain: {SLEEPER}
YAML
    printf 'FROM shoal.example/busybox:1\nRUN true\nRUN id\nCOPY version /\n' >"$directory/Dockerfile"
    for version in 1 2; do
        echo "$version" >"$directory/version"
        compose_run made up
        expect_equal "the deployed version" "$version" "$(compose_run made exec api cat /version)"
    done
    said=$(compose_run made up --dry-run)
    expect_equal "the services that depend on a build" 4 "$(grep -c 'may change' <<<"$said")"
    expect_match "the other service" 'plain unchanged' "$said"
    expect_no_match "a dry run without builds" 'may change' "$(compose_run made up --dry-run --no-build)"
    expect_match "the list" 'made-api:latest .* default' "$(compose_run made images | grep made-api)"

    echo 3 >"$directory/version"
    compose_run made build api
    expect_match "pruning while revisions use the images" 'Removed 0 of' "$(compose_run made image prune -n default)"
    compose_run made build -n default -t loose --label version=1 .
    compose_run made build -n default -t loose --label version=2 .
    expect_match "pruning an image that has lost its name" 'Removed 1 of' "$(compose_run made image prune -n default)"

    for said in 'Pod, apiVersion: v1, spec: {containers: [{name: c, image: made-api}], nodeSelector: {absent: label}}' \
        'StatefulSet, apiVersion: apps/v1, spec: {replicas: 0, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}},
            spec: {initContainers: [{name: i, image: docker.io/library/made-api}], containers: [{name: c, image: chosen}]}}}'; do
        machine_exec m1 shoal apply -f - <<<"{metadata: {name: other}, kind: $said}"
        expect_match "an image that a ${said%%,*} uses" 'made-api:latest kept: other' "$(compose_run made down -v --dry-run)"
        machine_exec m1 shoal delete "${said%%,*}" other
    done
    expect_match "a dry run" 'image made-api:latest deleted .dry run' "$(compose_run made down -v --dry-run)"
    compose_run made down -v
    expect_soon 30 "nothing uses the earlier builds" eval \
        'compose_run made image prune -n default && [[ $(compose_run made image list -n default) != *"<none>"* ]]'
    expect_equal "the remaining images" $'docker.io/library/chosen:latest\ndocker.io/library/loose:latest' \
        "$(compose_run made image list -n default --no-headers | cut -d' ' -f1 | sort)"
}
