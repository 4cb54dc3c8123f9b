# shellcheck shell=bash
# The commands that take their project from the directory. The helpers are those of 61-compose.sh.
# shellcheck disable=SC2016,SC2317 # Commands and functions are passed to others that run them.

case_projects_with_the_same_names_do_not_collide() {
    local project
    given_disposable_cluster
    for project in one two three; do
        compose_write $project <<YAML
services: {my_db: {image: 'shoal.example/busybox:1', init: true, volumes: ['data:/data'],
  command: [sh, -c, 'echo $project | tee /name /data/$project; sleep 1000']}}
volumes: {data: {}}
YAML
    done
    compose_run one up
    expect_match "the names" 'volume two-data created.*service my_db created' "$(compose_run two up)"
    machine_exec m1 shoal create namespace shop
    compose_run three up -n shop
    for project in one two three; do
        expect_equal "the logs" $project "$(compose_run $project logs my_db)"
        expect_equal "a command" $project "$(compose_run $project exec my_db cat /name)"
        expect_equal "a pod by its name" $project "$(compose_run $project exec "$(compose_run $project ps -q)" cat /name)"
    done
    expect_equal "a workload outside its directory" two "$(machine_exec m1 shoal exec two-my-db cat /name </dev/null)"
    expect_equal "a one-off command" two "$(compose_run two run my_db ls /data)"
    compose_run two cp compose.yaml my_db:/copy
    expect_match "the copy" 'echo two' "$(compose_run two exec my_db cat /copy)"
    expect_fail 1 compose_run two port-forward missing 80
    compose_run two stop my_db
    expect_match "the other project" 'my_db +Running' "$(compose_run one ps)"
    compose_run two start
    # Another checkout finds the objects, even if the other project is gone.
    cp -r "$MACHINES_DIR/shared/"{two,checkout}
    compose_run one down --volumes
    expect_match "another checkout" 'service my_db unchanged' "$(compose_run checkout up -p two)"
    compose_run three down --volumes
    expect_fail 1 compose_run three down
    expect_match "the message" 'namespace shop has nothing of project three' "$output"
    expect_fail 1 compose_run three ps
    expect_fail 1 compose_run three logs
    expect_match "the other project" 'my_db +Running' "$(compose_run two ps)"
    expect_match "the volume" 'two-data deleted' "$(compose_run two down --volumes)"
}

case_services_stop_and_start_again() {
    local before verb
    given_disposable_cluster
    compose_write one <<'YAML'
services:
  web: {SLEEPER, deploy: {replicas: 2}}
  everywhere: {SLEEPER, deploy: {mode: global}}
  nightly: {SLEEPER, x-shoal: {schedule: '0 0 1 1 *'}}
  setup: {image: 'shoal.example/busybox:1', command: 'true', restart: 'no'}
YAML
    compose_run one up
    before=$(compose_run one ps -q | wc -l)
    for verb in start up; do
        compose_run one stop
        expect_equal "the pods" '' "$(compose_run one ps -q)"
        expect_match "the list" 'web +Stopped' "$(compose_run one ps -a)"
        compose_run one $verb
        expect_equal "the pods after $verb" "$before" "$(compose_run one ps -q | wc -l)"
        expect_no_match "the schedule" true "$(compose_run one get cronjob nightly -o 'jsonpath={.spec.suspend}')"
    done
    before=$(compose_pod web)
    compose_run one restart web
    expect_no_match "the restarted pods" "${before##*$'\n'}" "$(compose_pod web)"
    expect_fail 1 compose_run one rm -f web
    compose_run one stop web
    compose_run one rm web
    expect_fail 1 compose_run one start web
    # The names of `docker run`.
    machine_exec m1 shoal run -d --name lone shoal.example/busybox:1 sh -c 'trap exit TERM; echo alone; sleep 1000 & wait'
    expect_soon_equal 20 "its log" alone machine_exec m1 shoal logs lone
    expect_match "the pods of the namespace" 'lone.*Running' "$(machine_exec m1 shoal ps)"
    machine_exec m1 shoal exec lone true </dev/null
    expect_fail 1 machine_exec m1 shoal rm lone
    machine_exec m1 shoal stop lone
    machine_exec m1 shoal rm lone
    expect_fail 1 machine_exec m1 shoal stop lone
}

case_a_compose_canary_is_one_setting() {
    given_disposable_cluster
    compose_write one <<'YAML'
x-server: &server {image: 'shoal.example/busybox:1', init: true,
  command: [sh, -c, 'hostname >/tmp/index.html; exec httpd -f -p 80 -h /tmp']}
services:
  web: {<<: *server, x-shoal: {ingress: {host: shop.example, port: 80, tls: false}}}
  next: {<<: *server, x-shoal: {ingress: {host: shop.example, port: 80, canary: 50%}}}
YAML
    versions() { machine_exec m6 curl -sS -m 9 -H 'Host: shop.example' 'http://m2/?[1-40]' | sort -u | xargs; }
    compose_run one up
    expect_soon_equal 20 "both versions" 'next web' versions
    sed -i '/next:/d' "$MACHINES_DIR/shared/one/compose.yaml"
    compose_run one up
    expect_soon_equal 20 "the primary" web versions
}

# compose_in_background LOG COMMAND...: like compose_editor. compose_interrupt ends it, and returns its exit status.
compose_in_background() {
    : >"$1" # The redirection below happens in the background, so the caller could still read an earlier log.
    machine_exec m6 setpriv --reuid 65534 --regid 65534 --clear-groups env -C "$MACHINES_DIR/shared/one" \
        KUBECONFIG="$MACHINES_DIR/shared/editor.conf" sh -c 'echo $$ >/tmp/compose.pid; exec shoal "$@"' - "${@:2}" \
        </dev/null >"$1" 2>&1 &
    compose_pid=$!
}
compose_interrupt() {
    machine_exec m6 sh -c 'kill -s "$1" "$(cat /tmp/compose.pid)"' - "${1:-TERM}"
    wait "$compose_pid"
}
given_compose_editor() {
    discard_cluster # A tenant cannot take a port that an earlier case used in the last 15 minutes.
    given_disposable_cluster
    machine_exec m1 shoal create namespace team
    machine_exec m1 shoal access create editor --role edit --namespace team
    machine_exec m1 shoal kubeconfig --access editor >"$MACHINES_DIR/shared/editor.conf"
    chown 65534 "$MACHINES_DIR/shared/editor.conf"
}

# The commonest invocations in Docker's guides, with only the program's name changed.
case_the_habits_of_docker_compose_work() {
    local dir=$MACHINES_DIR/shared/one log=$MACHINES_DIR/shared/log
    given_compose_editor
    compose_write one <<'YAML'
services:
  web:
    build: .
    init: true
    command: [sh, -c, 'echo serving; exec httpd -f -p 8000 -h /site']
    environment: [COLOR=blue]
    ports: ['8192:8000']
    volumes: ['data:/data']
    develop: {watch: [{action: sync, path: site, target: /site}]}
volumes: {data: {}}
YAML
    printf 'FROM shoal.example/busybox:1\nCOPY site /site\n' >"$dir/Dockerfile"
    mkdir "$dir/site"
    echo first >"$dir/site/index.html"
    echo '{name: other, services: {idle: {image: "shoal.example/busybox:1", command: sleep 1000, init: true}}}' >"$dir/other.yaml"
    page() { machine_exec m6 curl -sS -m 2 "http://$1:8192/"; }
    # prints TEXT COMMAND...: runs a command that stays in the foreground.
    prints() {
        compose_in_background "$log" "${@:2}"
        expect_soon_match 60 "shoal ${*:2}" "$1" cat "$log"
    }

    expect_match "config" 'COLOR: blue' "$(compose_editor compose config)"
    compose_editor compose build
    expect_match "build" one-web "$(compose_editor image list -n team)"
    prints '/web. serving' compose up
    expect_equal "up" first "$(page m2)"
    compose_interrupt
    expect_match "an interrupted up" 'web +Stopped' "$(compose_editor compose ps -a)"
    compose_editor compose up -d
    expect_equal "up -d" first "$(page m2)"
    echo second >"$dir/site/index.html"
    compose_editor compose up -d --build
    expect_soon_equal 10 "up -d --build" second page m2
    prints Watching compose up --watch
    echo third >"$dir/site/index.html"
    expect_soon_equal 10 "up --watch" third page localhost
    compose_interrupt
    compose_editor compose -f other.yaml up -d
    expect_match "-f" 'idle +Running' "$(compose_editor compose -f other.yaml ps)"
    expect_match "ps" '^NAME.*web +Running .*8192->8000/tcp$' "$(compose_editor compose ps)"
    prints serving compose logs -f
    compose_interrupt || true
    prints serving compose logs -f web
    compose_interrupt || true
    expect_match "exec" COLOR=blue "$(compose_editor compose exec web env)"
    expect_match "run" COLOR=blue "$(compose_editor compose run web env)"
    compose_editor compose stop
    ! page m2 || fail "the service responds after stop"
    compose_editor compose down
    expect_equal "down" 'deployment.apps/idle persistentvolumeclaim/data' "$(compose_editor get deployments,pvc -o name | xargs)"
    compose_editor compose down -v
    expect_equal "down -v" deployment.apps/idle "$(compose_editor get deployments,pvc -o name)"
}

case_watch_keeps_services_in_step_with_their_files() {
    local dir=$MACHINES_DIR/shared/one log=$MACHINES_DIR/shared/log before
    given_compose_editor
    compose_write one <<'YAML'
services:
  built:
    build: .
    init: true
    command: [sh, -c, 'echo started $$(cat /version); [ ! -e /site/broken ] || exit 1; httpd -p 8000 -h /site; until [ -e /tmp/exit ]; do sleep 0.1; done; exit 1']
    ports: ['8193:8000']
    develop:
      watch:
        - {action: sync, path: site, target: /site, ignore: [private/]}
        - {action: sync+exec, path: conf, target: /etc/app.conf, exec: {command: [sh, -c, 'cat /etc/app.conf >/tmp/loaded']}}
        - {action: rebuild, path: version}
  mounted:
    image: shoal.example/busybox:1
    init: true
    user: '1000'
    command: [sh, -c, 'while sh /app/main.sh; do sleep 0.1; done; exit 1']
    volumes: [./app:/app]
  reader: {SLEEPER, volumes: ['./note:/note:ro']}
YAML
    printf 'FROM shoal.example/busybox:1\nCOPY site /site\nCOPY version /\n' >"$dir/Dockerfile"
    mkdir -p "$dir"/{site/private,app/lib}
    echo 1 | tee "$dir"/{site/index.html,conf,version,note,app/lib/old,app/edited} >/dev/null
    echo true >"$dir/app/main.sh"
    inside() { compose_editor exec "$1" sh -c "$2"; }
    page() { machine_exec m6 curl -sS -m 2 http://localhost:8193/; }
    compose_in_background "$log" up --watch
    trap 'cat "$MACHINES_DIR/shared/log"' EXIT
    expect_soon_match 60 "the logs" 'Watching.*/built. started 1' cat "$log"

    echo 2 | tee "$dir"/{site/private/key,site/index.html,conf} >/dev/null
    expect_soon_equal 10 "a saved file" 2 page
    expect_soon_equal 10 "the command" 2 inside built 'cat /tmp/loaded'
    inside built 'test ! -e /site/private/key'
    inside built 'touch /tmp/exit' || true
    expect_soon_match 30 "the log after a restart" 'started 1.*started 1' cat "$log"
    expect_soon_equal 10 "the file after a restart" 2 page
    compose_editor restart built
    expect_soon_equal 10 "the file in a new pod" 2 page
    echo 2 | tee "$dir"/{version,note} >/dev/null
    expect_soon_match 60 "a new image" 'started 2' cat "$log"
    expect_soon_equal 30 "a read-only copy" 2 inside reader 'cat /note'

    touch "$dir/site/broken"
    echo 3 >"$dir/version"
    expect_soon_match 60 "an image that crashes" 'started 3' cat "$log"
    compose_editor stop built # The version that works would take the next change.
    compose_editor start built --timeout 1s || true
    expect_soon_match 30 "its crash" CrashLoopBackOff compose_editor ps built
    rm "$dir/site/broken"
    expect_soon_equal 60 "its fix" 2 page

    # What the service has created stays, even if its directory is deleted or a local file takes its name.
    inside mounted 'echo own | tee /app/lib/cache /app/data /app/gone'
    rm -r "$dir/app/lib"
    mkdir -p "$dir/app/new/deep"
    echo 2 | tee "$dir"/app/{data,gone,new/deep/file,edited} >/dev/null
    expect_soon_equal 10 "a new directory" '2 2' inside mounted 'cat /app/new/deep/file /app/edited | xargs'
    rm -r "$dir"/app/{gone,new}
    expect_soon 10 "a deletion" inside mounted 'test ! -e /app/new -a ! -e /app/lib/old'
    expect_equal "the service's files" 'own own own' "$(inside mounted 'cat /app/lib/cache /app/data /app/gone | xargs')"
    expect_match "the warning" '/app/data was not updated' "$(<"$log")"
    rm "$dir/app/data"

    # The fix for a crash has no container to go to.
    echo false >"$dir/app/main.sh"
    expect_soon_match 30 "the crash" CrashLoopBackOff compose_editor ps mounted
    echo true >"$dir/app/main.sh"
    expect_soon_equal 30 "the fix" true inside mounted 'sleep 1; cat /app/main.sh'

    # The next `up` takes what was sent for the project's files, however the last one has ended.
    compose_interrupt KILL || true
    echo 3 >"$dir/app/edited"
    compose_in_background "$log" up --watch mounted
    expect_soon_match 60 "the second run" Watching cat "$log"
    expect_equal "a file that was sent" 3 "$(inside mounted 'cat /app/edited')"
    before=$(compose_editor ps -q mounted)
    echo 4 >"$dir/app/edited"
    expect_soon_equal 10 "the last change" 4 inside mounted 'cat /app/edited'
    touch "$dir/app/added"
    expect_soon 10 "a new file" inside mounted 'test -e /app/added'
    sed -i.saved "s/user: '1000'/&\n    environment: {DRAFT: 1}/" "$dir/compose.yaml"
    compose_interrupt
    expect_equal "the pod after Ctrl-C" "$before" "$(compose_editor ps -q mounted)"
    mv "$dir/compose.yaml.saved" "$dir/compose.yaml"
    echo 3 >"$dir/app/edited"
    rm "$dir/app/added"
    compose_editor up mounted
    inside mounted 'test ! -e /app/added'
    expect_equal "a change that was taken back" 3 "$(inside mounted 'cat /app/edited')"
    trap - EXIT
}

case_watch_spares_data_that_has_the_name_of_a_local_file() {
    local dir=$MACHINES_DIR/shared/one log=$MACHINES_DIR/shared/log
    given_compose_editor
    compose_write one <<'YAML'
services:
  app:
    <<: {SLEEPER}
    volumes: [./bound:/bound, inner:/code/data, named:/named]
    develop:
      watch:
        - {action: sync, path: code, target: /code}
        - {action: sync, path: named, target: /named, initial_sync: true}
volumes: {inner: {}, named: {}}
YAML
    mkdir -p "$dir"/{bound,code/data,named}
    echo 1 >"$dir/bound/last"
    inside() { compose_editor exec app sh -c "cat $1 | xargs"; }
    compose_editor up
    compose_editor exec app sh -c 'for d in /bound /code/data /named; do echo own | tee $d/edited $d/deleted; done'
    echo 1 | tee "$dir"/{bound,code/data,named}/{edited,deleted} >/dev/null
    compose_in_background "$log" up --watch
    expect_soon_match 60 "the start" Watching cat "$log"
    echo 2 | tee "$dir"/{bound,code/data,named}/edited >/dev/null
    rm "$dir"/{bound,code/data,named}/deleted
    echo 2 | tee "$dir"/{bound,code,named}/last >/dev/null
    expect_soon_equal 10 "the project's files" '2 2 2' inside '/bound/last /code/last /named/last'
    expect_equal "the service's files" 'own own own own own own' "$(inside '/bound/*ed /named/*ed /code/data/*')"
    # The exit status is that of the first deployment, in which the service's files have kept the local ones out.
    local -i status=0
    compose_interrupt || status=$?
    expect_equal "the exit status" 1 "$status"
    expect_match "the reason" 'not with all of your files' "$(<"$log")"
}
