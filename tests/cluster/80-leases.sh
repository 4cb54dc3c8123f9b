# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2030,SC2031 # Conditions are passed to expect_soon as strings.
# Leases: all nodes agree on a single holder, and requests fail without a majority of the voters.

# lease VIA METHOD PATH [BODY]: prints the API response, followed by a line with its status code.
lease() {
    machine_exec "$1" curl -sS -m 20 --unix-socket /run/shoal/shoal.sock -w '\n%{http_code}' -X "$2" \
        -H 'Content-Type: application/json' ${4:+-d "$4"} \
        "http://shoal/apis/coordination.k8s.io/v1/namespaces/default/leases$3" </dev/null
}
# claim NAME HOLDER SECONDS [VERSION]: prints the request body of a write.
claim() {
    printf '{"metadata":{"name":"%s"%s},"spec":{"holderIdentity":"%s","leaseDurationSeconds":%s}}' \
        "$1" "${4:+,\"resourceVersion\":\"$4\"}" "$2" "$3"
}
voters() { machine_exec "$1" shoal lease list -o json | jq '.roster | if (.next | length) == 0 then (.voters | length) else 0 end'; }
token() { machine_exec "$1" shoal get lease "$2" -o json | jq -r '.metadata.annotations["shoal.dev/fencing-token"]'; }

case_a_lease_has_one_holder_and_needs_a_majority() {
    local name first
    given_cluster
    expect_soon 60 "all five vote" eval '[[ $(voters m2) == 5 ]]'
    expect_match "taking a lease" '201$' "$(lease m1 POST '' "$(claim long me 600)")"
    first=$(token m4 long)
    expect_match "making it again elsewhere" 'already exists.*409$' "$(lease m3 POST '' "$(claim long you 600)" | tr '\n' ' ' | sed 's/ *$//')"
    expect_match "taking it while it is held" 'held by me' "$(lease m3 PUT /long "$(claim long you 600)")"
    expect_match "renewing it by way of another machine" '200$' "$(lease m5 PUT /long "$(claim long me 600)")"
    expect_equal "the token after a renewal" "$first" "$(token m2 long)"
    expect_match "deleting it" '200$' "$(lease m1 DELETE /long)"
    expect_match "taking a lease that expires" '201$' "$(lease m1 POST '' "$(claim ctl me 5)")"
    first=$(token m4 ctl)

    # Two of the five voters lose power. The other three are still a majority.
    machine_power_off m4
    machine_power_off m5
    expect_match "renewing with three of five" '200$' "$(lease m2 PUT /ctl "$(claim ctl me 5)")"
    expect_soon 10 "another may have it when it has expired" eval '[[ $(lease m3 PUT /ctl "$(claim ctl you 60)") == *200 ]]'
    (($(token m1 ctl) > first)) || fail "the token did not rise"

    # After a third voter fails there is no majority, and the error reports that.
    machine_power_off m3
    expect_fail 1 machine_exec m1 shoal lease list
    expect_match "without a majority" 'a majority of 3 is required; nothing was changed' "$output"
    expect_match "writing" '50[34]$' "$(lease m2 PUT /ctl "$(claim ctl me 5)")"
    for name in m3 m4 m5; do machine_power_on "$name"; done
    for name in m3 m4 m5; do cluster_agent_spawn "$name"; done
    for name in m3 m4 m5; do cluster_await_agent "$name"; done
    expect_soon 20 "it is still held by the second holder" \
        eval '[[ $(machine_exec m1 shoal get lease ctl -o jsonpath={.spec.holderIdentity}) == you ]]'
    cluster_await_members m1 5
    expect_match "deleting the lease" '200$' "$(lease m1 DELETE /ctl)"
    then_clean
}

case_the_only_voter_waits_for_its_peer_after_a_boot() {
    local command='shoal node remove m2'
    discard_cluster
    machines_make 2
    cluster_start 2
    machine_exec m1 shoal create configmap first
    # A new node gets the roster after half a second, and cannot confirm it before it is on disk.
    expect_soon 10 "m2 has stored the roster" grep -q 'roster: epoch 1' "$(machine_log m2)"
    machine_power_off m1
    machine_power_on m1
    cluster_agent_start m1
    machine_exec m1 shoal create configmap with-peer
    machine_power_off m1
    machine_power_off m2
    machine_power_on m1
    cluster_agent_start m1
    expect_soon_match 30 "the advice of status" "$command" machine_exec m1 shoal status
    expect_fail 1 machine_exec m1 shoal create configmap alone
    expect_match "the advice of a write" "$command" "$output"
    machine_exec m1 sh -c "$command --node-is-off"
    machine_exec m1 shoal create configmap alone
    discard_cluster
}
