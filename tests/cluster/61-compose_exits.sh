# shellcheck shell=bash
# Services that exit, and the everyday options of Docker Compose. The helpers are those of 61-compose.sh.
# shellcheck disable=SC2016,SC2317 # Commands and functions are passed to others that run them.

_exits_state() { compose_run one ps -a --format '{{.Service}} {{.State}} {{.ExitCode}}' "$@" | sort | xargs; }

case_a_restart_policy_means_what_it_does_in_docker() {
    local before
    given_disposable_cluster
    compose_write one <<'YAML'
x-base: &base {image: 'shoal.example/busybox:1', init: true}
services:
  once: {<<: *base, restart: 'no', command: [sh, -c, 'until [ -e /tmp/end ]; do sleep 0.2; done; exit 3']}
  setup: {<<: *base, restart: on-failure, command: 'true'}
  worker: {SLEEPER, restart: 'on-failure:1'}
YAML
    compose_run one up
    expect_equal "the kinds" "" "$(compose_run one get jobs -o name)"
    compose_run one exec once touch /tmp/end || true
    compose_run one exec worker killall sleep || true
    expect_soon_equal 30 "the first restart" 1 pods m1 '.items[] | select(.metadata.labels.app == "worker" and ready) | .status.containerStatuses[0].restartCount'
    compose_run one exec worker killall sleep || true
    expect_soon_equal 20 "the exits" 'once exited 3 setup exited 0 worker exited 143' _exits_state
    expect_soon_match 20 "the problem" 'once' eval 'machine_exec m1 shoal status || true'
    machine_exec m1 shoal delete pod -l app=once
    sleep 3 # A replacement would have started by now.
    expect_equal "a replacement" "" "$(compose_pod once)"
    compose_run one start once
    expect_equal "start" 'once running 0' "$(_exits_state once)"
    compose_run one up
    expect_equal "up" 'once worker' "$(compose_run one ps --format '{{.Service}}' | sort | xargs)"

    before=$(compose_run one ps -q once)
    sed -i 's/until .* done;/echo broken;/' "$MACHINES_DIR/shared/one/compose.yaml"
    expect_fail 1 compose_run one up
    expect_match "a broken version" 'exited with code 3, and is not restarted.*broken' "$output"
    expect_soon_equal 10 "the earlier version" "$before" compose_run one ps -q once
}

case_a_job_stops_before_its_service_becomes_a_deployment() {
    given_disposable_cluster
    compose_write one <<<'services: {worker: {SLEEPER, deploy: {mode: replicated-job}}}'
    compose_run one up
    compose_write one <<<'services: {worker: {SLEEPER, restart: on-failure}}'
    expect_match "the order" 'service worker deleted.*service worker created' "$(compose_run one up worker)"
}

case_a_revert_neither_repeats_a_command_nor_doubles_a_service() {
    local before file=$MACHINES_DIR/shared/one/compose.yaml
    given_disposable_cluster
    compose_write one <<'YAML'
x-base: &base {image: 'shoal.example/busybox:1', init: true, restart: 'no'}
services:
  web: {SLEEPER}
  db: {SLEEPER, volumes: ['data:/data']}
  once: {<<: *base, command: [sh, -c, 'until [ -e /tmp/end ]; do sleep 0.2; done']}
volumes: {data: {}}
YAML
    compose_run one up
    before=$(compose_run one ps -q once)
    sed -i "s/until .* done'\]/sleep 8; exit 1'], healthcheck: {test: 'false'}/; s/db: {/&deploy: {mode: replicated-job}, /" "$file"
    compose_run one up >"$MACHINES_DIR/up.log" 2>&1 &
    expect_soon 30 "the update starts" grep -q 'once configured' "$MACHINES_DIR/up.log"
    compose_run one exec "$before" touch /tmp/end || true
    ! wait $! || fail "the update succeeds"
    expect_no_match "the reversal" 'Reverting.*(once|db) ' "$(<"$MACHINES_DIR/up.log")"
    expect_equal "the workloads" 'deployment.apps/once deployment.apps/web job.batch/db' "$(compose_run one get deployments,jobs -o name | xargs)"
    sed -i 's/sleep 8; //' "$file"
    expect_fail 1 compose_run one up --keep-failed once
    expect_fail 1 compose_run one start once --timeout 30s
    expect_match "start" 'once is not ready: it has exited with code 1, and is not restarted' "$output"
}

case_an_exit_code_does_not_release_the_services_that_wait_for_it() {
    given_disposable_cluster
    compose_write one <<'YAML'
services:
  migrate: {image: 'shoal.example/busybox:1', command: [sh, -c, 'sleep 2; exit 4']}
  app: {SLEEPER, depends_on: {migrate: {condition: service_completed_successfully}}}
YAML
    expect_fail 1 compose_run one up --exit-code-from migrate
    expect_equal "the service that waits" "" "$(compose_run one get deployments -o name)"
}

case_the_everyday_options_of_compose_work() {
    local dir=$MACHINES_DIR/shared/one option
    local -i started_s
    given_compose_editor
    compose_write one <<'YAML'
services:
  web: {build: {context: ., args: {COLOR: red}}, command: sleep 1000, user: '1000', environment: {A: old, B: kept}, stop_grace_period: 60s}
  tests: {image: 'shoal.example/busybox:1', command: [sh, -c, 'sleep ${PAUSE:-0}; echo tested; exit 7'], profiles: [test]}
YAML
    printf 'FROM shoal.example/busybox:1\nARG COLOR\nENV COLOR=$COLOR\n' >"$dir/Dockerfile"
    compose_editor build --pull --build-arg COLOR=green
    compose_editor up --scale web=2 --build-arg COLOR=blue
    expect_equal "ps" 'web web' "$(compose_editor ps --format json | jq -r 'select(.State == "running") | .Service' | xargs)"
    expect_match "a table" '^SERVICE +STATE.web +running' "$(compose_editor ps --format 'table {{.Service}}\t{{ .State }}')"
    expect_fail 1 compose_editor ps --format '{{.Color}}'
    expect_equal "exec" '1000 / old kept blue' "$(compose_editor exec web sh -c 'echo $(id -u) $PWD $A $B $COLOR')"
    expect_equal "its options" '0:5 /etc new kept a=b' \
        "$(compose_editor exec -u 0:5 -w /etc -e A=new -e C=a=b web sh -c 'echo $(id -u):$(id -g) $PWD $A $B $C')"
    for option in --workdir=/missing --workdir=etc --user=missing --env==1; do
        ! compose_editor exec "$option" web true || fail "$option is accepted"
    done
    started_s=$SECONDS
    compose_editor down -t 1
    ((SECONDS - started_s < 40)) || fail "down -t waits for the grace period"

    sed -i 's/stop_grace_period: 60s/init: true/' "$dir/compose.yaml"
    for option in first second; do
        expect_fail 7 compose_editor up --profile test --exit-code-from tests
        expect_match "the $option run" 'tested' "$output"
        expect_equal "what runs after it" "" "$(compose_editor ps -q)"
        sed -i 's/PAUSE:-0/PAUSE:-8/' "$dir/compose.yaml"
    done

    sed -i 's/sleep ${PAUSE:-8}/echo started; sleep 1000/; s/profiles: .test./init: true/' "$dir/compose.yaml"
    compose_editor up --exit-code-from tests >"$dir.log" 2>&1 &
    expect_soon 60 "the attached command" grep -q '| started\|] started' "$dir.log"
    compose_editor down
    expect_soon 30 "its end after down" test ! -d "/proc/$!"
    ! wait $! || fail "up reports a success for a service that was removed"
}

case_the_settings_of_exec_need_the_right_to_create_pods() {
    local token
    discard_cluster # If an earlier case has used privileges in this namespace, no tenant may write there.
    given_disposable_cluster
    compose_write one <<<"services: {web: {SLEEPER, user: '1000'}}"
    compose_run one up
    machine_exec m1 shoal apply -f - <<'YAML'
{apiVersion: v1, kind: ServiceAccount, metadata: {name: visitor}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: visitor},
 rules: [{apiGroups: [''], resources: [pods], verbs: [get, list]}, {apiGroups: [''], resources: [pods/exec], verbs: [get, create]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: visitor},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: visitor}, subjects: [{kind: ServiceAccount, name: visitor, namespace: default}]}
YAML
    token=$(machine_exec m1 curl -s --unix-socket /run/shoal/shoal.sock -d '{"spec": {}}' \
        http://shoal/api/v1/namespaces/default/serviceaccounts/visitor/token | jq -r .status.token)
    status_of() {
        machine_exec m6 curl -sk -m 3 --http1.1 -o /dev/null -w '%{http_code}' -H "Authorization: Bearer $token" -H 'Connection: Upgrade' \
            -H 'Upgrade: websocket' -H 'Sec-WebSocket-Version: 13' -H 'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==' \
            -H 'Sec-WebSocket-Protocol: v4.channel.k8s.io' "https://m2:6443/api/v1/namespaces/default/pods/$(compose_run one ps -q)/exec?stdout=1&$1" || true
    }
    expect_soon_equal 10 "a plain command" 101 status_of command=id
    expect_equal "another user" 403 "$(status_of 'run=id&user=0')"
    machine_exec m1 shoal patch role visitor --type json -p '[{"op": "add", "path": "/rules/0/verbs/-", "value": "create"}]'
    expect_soon_equal 10 "with the right" 101 status_of 'run=id&user=0'
    machine_exec m1 shoal label namespace default pod-security.kubernetes.io/enforce=restricted
    expect_soon_equal 10 "in a restricted namespace" 403 status_of 'run=id&user=0'
    machine_exec m1 shoal label namespace default pod-security.kubernetes.io/enforce-
    expect_soon_equal 10 "without the level" 101 status_of 'run=id&user=0'
    machine_exec m1 shoal apply -f - <<'YAML'
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: no-root}, spec: {
 matchConstraints: {resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]},
 validations: [{expression: 'object.spec.template.spec.containers.all(c, c.securityContext.runAsUser > 0)'}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: no-root}, spec: {policyName: no-root, validationActions: [Deny]}}
YAML
    expect_soon_equal 10 "under a policy" 403 status_of 'run=id&user=0'
}
