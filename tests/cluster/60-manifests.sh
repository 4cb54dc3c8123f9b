# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2030,SC2031 # Conditions are passed to expect_soon as strings.
# Errors of the command line, and Compose projects. tests/unit/cli/test_cluster_objects.c tests invalid manifests.

case_unknown_commands_and_names_are_told() {
    given_cluster
    expect_fail 1 machine_exec m1 shoal get pods nosuchpod
    expect_match "what it says" 'nosuchpod' "$output"
    expect_fail 1 machine_exec m1 shoal get nosuchkind
    expect_match "what it says" 'nosuchkind' "$output"
    expect_fail 1 machine_exec m6 shoal status
    expect_match "what it says without an agent" '/run/shoal/shoal.sock' "$output"
    then_clean
}

case_a_compose_project_runs_on_the_cluster() {
    local n file=$MACHINES_DIR/shared/compose/compose.yaml
    given_cluster
    cp -r -- "$SHOAL_ROOT/examples/compose" "$MACHINES_DIR/shared/"
    offline_example compose/compose.yaml >"$file"
    expect_match "the URL" 'web +http://[0-9.]+:8080' "$(machine_exec m2 shoal up -f "$file")"
    expect_soon 20 "its pods are ready" eval '[[ $(pods m3 "[.items[] | select(ready)] | length") == 4 ]]'
    for n in 1 2 3; do
        expect_soon_equal 20 "visit $n" "Welcome, visitor $n" machine_exec m6 curl -sS -m 5 "http://$(machine_address "m$n"):8080/cgi-bin/visits"
    done
    expect_soon 20 "the network beside a project" machine_exec m1 shoal net check
    expect_no_match "the second run" 'created|configured|deleted' "$(machine_exec m2 shoal up -f "$file")"
    expect_match "the volume" 'numbers kept' "$(machine_exec m2 shoal down -f "$file")"
    expect_match "the volume" 'numbers deleted' "$(machine_exec m2 shoal down -f "$file" --volumes)"
    then_clean
}

case_compose_services_behave_as_under_compose() {
    local project=$MACHINES_DIR/shared/behave name
    given_cluster
    mkdir -p "$project/site/sub"
    echo page >"$project/site/sub/index.html"
    echo 'WORD='\''a$$b$(c)'\' >"$project/.env"
    cat >"$project/compose.yaml" <<'YAML'
x-common: &common {image: "shoal.example/busybox:1", stop_grace_period: 1s}
services:
  my_db:
    <<: *common
    container_name: store
    command: [sh, -c, 'echo "$$0" "$$1" >/site/words; exec httpd -f -p 80 -h /site', $WORD, '$$$$ $$(PLAIN)']
    environment: {PLAIN: plain}
    healthcheck: {test: "grep -qF '$WORD' /site/words", interval: 1s}
    volumes: [./site:/site]
    networks: [back]
  api: {<<: *common, command: httpd -f -p 80 -h /etc, networks: [back, front]}
  web: {<<: *common, command: httpd -f -p 80 -h /etc, networks: [front], ports: ["8081:80"]}
networks: {back: {internal: true}, front: }
YAML
    machine_exec m1 shoal convert -f "$project/compose.yaml" | machine_exec m1 shoal apply -f - || fail "apply failed"
    fetch() { machine_exec m1 shoal exec "deployment/$1" -- timeout 2 wget -q -O - "http://$2"; }
    expect_soon 30 "its pods are ready" eval '[[ $(pods m1 "[.items[] | select(ready)] | length") == 3 ]]'
    for name in my_db store; do
        expect_soon 20 "$name serves the project's file" eval '[[ $(fetch api "$name/sub/index.html") == page ]]'
    done
    expect_equal "the arguments" 'a$$b$(c) $$ $(PLAIN)' "$(fetch api store/words)"
    expect_soon 20 "a shared network connects" fetch web api/passwd
    expect_soon 20 "the published port is open" machine_exec m6 curl -fsS -m 2 "http://$(machine_address m1):8081/passwd"
    ! fetch web store/words || fail "web reaches a service of another network"
    [[ $(fetch api "$(machine_address m6):1" 2>&1) == *refused* ]] || fail "an ordinary network does not lead outside"
    [[ $(fetch my-db "$(machine_address m6):1" 2>&1) != *refused* ]] || fail "the internal network leads outside"
    machine_exec m1 shoal delete deployment,service,configmap,secret,pvc,networkpolicy -l shoal.dev/compose-project=behave
    then_clean
}
