# shellcheck shell=bash
# shellcheck disable=SC2016 # Conditions are passed to expect_soon as strings.

_admission_rules() {
    local rules="[{operations: [CREATE], apiGroups: [''], apiVersions: [v1], resources: [pods]}]"
    cat <<YAML
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: inject}
webhooks:
  - name: inject.example.com
    sideEffects: None
    admissionReviewVersions: [v1]
    clientConfig: {url: "https://$(machine_address m6):8443/", caBundle: $(base64 -w0 "$1")}
    rules: $rules
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: only-web}
spec:
  matchConstraints: {resourceRules: $rules}
  validations: [{expression: "object.metadata.labels.app == 'web'", message: only web may run}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: only-web}
spec: {policyName: only-web, validationActions: [Deny]}
YAML
}

_web_named() { sed "s|: web$|: $1|; s|replicas: 10|replicas: 3|" "$SHOAL_ROOT/examples/web.yaml"; }
_running_sidecars() {
    pods m1 "[.items[] | select(ready and .spec.nodeName != \"${1:-}\") | .status.containerStatuses[] |
        select(.name == \"sidecar\" and .state.running)] | length"
}

case_webhooks_and_policies_see_the_pods_of_workloads() {
    local files=$MACHINES_DIR/shared/injector victim
    given_cluster
    cluster_load_image "$SHOAL_CACHE/images/busybox-1.tar"
    cp "$SHOAL_ROOT/tests/lib/injector.py" "$files.py"
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=injector \
        -addext "subjectAltName=IP:$(machine_address m6)" -keyout "$files.key" -out "$files.crt" 2>/dev/null
    machine_spawn m6 injector python3 "$files.py" 8443 "$files.crt" "$files.key"
    expect_soon 20 "the webhook listens" machine_exec m6 bash -c ': </dev/tcp/127.0.0.1/8443'
    _admission_rules "$files.crt" | machine_exec m1 shoal apply -f -
    await_replication
    _web_named web | machine_exec m1 shoal apply -f -
    await_ready m1 3
    expect_equal "sidecars" 3 "$(_running_sidecars)"

    _web_named other | machine_exec m1 shoal apply -f -
    expect_soon 20 "the denial is shown" eval '[[ $(machine_exec m2 shoal status) == *"only web may run"* ]]'
    expect_match "why" "only web may run" "$(machine_exec m2 shoal why deployment/other)"
    expect_soon 10 "it has an Event" eval '[[ $(machine_exec m3 shoal get events) == *FailedCreate*"only web may run"* ]]'
    expect_equal "pods" 3 "$(pods m1 '.items | length')"
    machine_exec m1 shoal delete deployment other

    machine_signal m6 injector KILL
    victim=$(busiest)
    machine_power_off "$victim"
    await_ready m1 3 "$victim" 20
    say "healed without the webhook in $(elapsed "$MACHINE_OFF_US") s"
    expect_equal "sidecars after the failover" 3 "$(_running_sidecars "$victim")"
    machine_power_on "$victim"
    cluster_agent_start "$victim"
    cluster_await_members m1 5
    _admission_rules "$files.crt" | machine_exec m1 shoal delete -f -
    rm -- "$files".*
    then_deleted web
}
