# shellcheck shell=bash
# Basic authentication, address lists and rate limits, from the annotations to the proxy. The Service has no pods, so an
# admitted request gets the proxy's own 503.

# guarded_ingress ANNOTATION...: each argument is "NAME: VALUE", without the prefix.
guarded_ingress() {
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: guarded
  annotations:
$(printf '    nginx.ingress.kubernetes.io/%s\n' "$@")
spec:
  defaultBackend: {service: {name: nobody, port: {number: 80}}}
YAML
}

# _guard_says TEXT [CURL ARGUMENT...]: succeeds if m2's response to m6 contains the text.
_guard_says() { [[ $(machine_exec m6 curl -sS -m 5 "${@:2}" "http://$(machine_address m2)/" </dev/null 2>&1) == *"$1"* ]]; }

case_an_ingress_checks_passwords_addresses_and_rates() {
    local admitted="No pod of the Service is ready"
    given_cluster
    guarded_ingress 'auth-type: basic' 'auth-secret: default/users'
    expect_soon 30 "it is closed without its Secret" _guard_says "cannot be applied" -u ann:secret
    expect_match "the reason" "Secret users cannot be read: it does not exist" "$(machine_exec m1 shoal describe ingress guarded)"
    machine_exec m1 shoal create secret generic users --from-literal "auth=ann:$(openssl passwd -apr1 secret)" \
        --from-literal 'bob={PLAIN}hidden'
    expect_soon 30 "the password is accepted" _guard_says "$admitted" -u ann:secret
    _guard_says "401 Unauthorized" -u ann:guess || fail "a wrong password was not rejected"

    guarded_ingress 'auth-type: basic' 'auth-secret: users' 'auth-secret-type: auth-map' \
        "whitelist-source-range: 192.0.2.0/24, $(machine_address m6)" 'limit-rpm: "1"'
    expect_soon 30 "the keys are users" _guard_says "$admitted" -u bob:hidden
    expect_soon 30 "the rate is limited" _guard_says "exceeded a rate limit" -u bob:hidden
    guarded_ingress "denylist-source-range: $(machine_address m6)/32"
    expect_soon 30 "the address is denied" _guard_says "403 Forbidden"

    expect_fail 1 guarded_ingress 'auth-type: basic' 'auth-secret: kube-system/users'
    machine_exec m1 shoal delete ingress/guarded secret/users
}

# _model_says TEXT [CURL ARGUMENT...]
_model_says() { _guard_says "$1" -m 60 --request-target /v1/messages "${@:2}"; }
_counts_ann() { machine_exec m2 curl -sS --unix-socket /run/shoal/shoal.sock http://shoal/metrics | grep 'model="chat",key="ann"} [1-9]' >/dev/null; }

case_a_model_endpoint_has_named_keys_and_takes_large_bodies() {
    local admitted="No pod of the Service is ready" prompt='{"model": "chat"}' photo=$MACHINES_DIR/shared/photo.json ann bob
    given_cluster
    ann=$(machine_exec m1 shoal access key team --add ann)
    bob=$(machine_exec m1 shoal access key team --add bob)
    guarded_ingress 'auth-type: bearer' 'auth-secret: team'
    machine_exec m1 shoal annotate ingress/guarded shoal.dev/model=chat
    expect_soon 30 "the key is accepted" _model_says model_not_found -H "X-Api-Key: $ann" -d '{"model": "other"}'
    printf '{"image": "%*s", "model": "chat"}' 70000000 '' >"$photo"
    _model_says "$admitted" --oauth2-bearer "$ann" --data-binary "@$photo" || fail "a large body was not admitted"
    expect_soon 30 "the request is counted" _counts_ann

    machine_exec m1 shoal access key team --revoke ann
    expect_soon 10 "the revoked key fails" _model_says invalid_api_key --oauth2-bearer "$ann" -d "$prompt"
    _model_says "$admitted" --oauth2-bearer "$bob" -d "$prompt" || fail "the other key no longer works"
    machine_exec m1 shoal delete ingress/guarded secret/team.bob
    rm -- "$photo"
}
