# shellcheck shell=bash
# The commands that take their project from the directory. The helpers are those of 61-compose.sh.
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.

case_projects_with_the_same_names_do_not_collide() {
    local project
    given_disposable_cluster
    for project in one two three; do
        compose_write $project <<<"services: {my_db: {image: 'shoal.example/busybox:1', init: true,
            command: [sh, -c, 'echo $project | tee /name; sleep 1000']}}"
    done
    compose_run one up
    expect_match "the new namespace" 'namespace/two created' "$(compose_run two up)"
    machine_exec m1 shoal create namespace shop
    compose_run three up -n shop
    for project in one two three; do
        expect_equal "the logs" $project "$(compose_run $project logs my_db)"
        expect_equal "a command" $project "$(compose_run $project exec my_db cat /name)"
        expect_equal "a pod by its name" $project "$(compose_run $project exec "$(compose_run $project ps -q)" cat /name)"
    done
    expect_equal "a workload outside its directory" two "$(machine_exec m1 shoal exec -n two my-db cat /name </dev/null)"
    expect_match "a one-off command" 'search two\.' "$(compose_run two run my_db cat /etc/resolv.conf)"
    compose_run two cp compose.yaml my_db:/copy
    expect_match "the copy" 'echo two' "$(compose_run two exec my_db cat /copy)"
    expect_fail 1 compose_run two port-forward missing 80
    # Another checkout finds the namespace that was created, even if the other project is gone.
    cp -r "$MACHINES_DIR/shared/"{two,checkout}
    compose_run one down
    expect_match "another checkout" 'my-db unchanged' "$(compose_run checkout up -p two)"
    compose_run three down
    expect_fail 1 compose_run three down
    expect_match "the message" 'namespace shop has nothing of project three' "$output"
    expect_fail 1 compose_run three ps
    expect_fail 1 compose_run three logs
    expect_match "the other project" 'my_db +Running' "$(compose_run two ps)"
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
