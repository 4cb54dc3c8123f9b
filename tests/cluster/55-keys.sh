# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2030,SC2031 # Conditions are passed to expect_soon as strings.
# Key rotation in a running cluster, token expiry, and node bans.

# keys VIA FILTER: applies the jq filter to VIA's key ring.
# sealing_key VIA: prints the ID of the sealing key.
keys() { machine_exec "$1" shoal key list -o json | jq -r "$2"; }
sealing_key() { keys "$1" '.keys[] | select(.state == "sealing").id'; }
# refusals VIA REASON: prints how many packets of any kind were rejected for that reason.
refusals() {
    machine_exec "$1" shoal gossip status -o json |
        jq --arg reason "$2" '[.rejected | to_entries[] | select(.key | endswith($reason)) | .value] | add // 0'
}
member_state() { machine_exec "$1" shoal gossip status -o json | jq -r --arg name "$2" '.members[] | select(.name == $name).state'; }

# authority VIA: prints the certificate authority that VIA's clients must trust.
authority() { machine_exec "$1" curl -s --unix-socket /run/shoal/shoal.sock http://shoal/shoal/v1/servers | jq -r .certificateAuthorityData; }

case_the_key_is_rotated_under_load_and_nobody_is_lost() {
    local old turn before
    discard_cluster # The history of the Secret must not contain versions from earlier cases.
    given_disposable_cluster
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_ready m1 10
    machine_exec m1 shoal apply -f - <<<'{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: open-sesame}}'
    before=$(deaths)
    for turn in 1 2 3; do
        old=$(sealing_key m1)
        # Keep writing through another agent during the rotation.
        machine_spawn m3 writer bash -c 'for i in $(seq 200); do shoal apply -f "$0" >/dev/null || echo failed; done' \
            "$SHOAL_ROOT/examples/web.yaml"
        machine_exec "m$turn" shoal key rotate
        machine_signal m3 writer KILL || true
        expect_no_match "writes" failed "$(cat -- "$(machine_log m3 writer)")"
        expect_equal "keys" 1 "$(keys m4 '.keys | length')"
        expect_soon_equal 20 "confirmed" 5 keys m5 '.keys[0].confirmed | length'
        [[ $(sealing_key m2) != "$old" ]] || fail "m2 still seals with key $old"
    done
    expect_equal "members held dead on the way" "$before" "$(deaths)"
    expect_equal "members" 5 "$(members_not_dead m5)"
    cluster_await_members m5 5
    await_ready m1 10
    # Secrets are sealed only with the newest key. The versions that older keys sealed are gone.
    expect_equal "versions of a Secret" b3Blbi1zZXNhbWU= "$(machine_exec m4 shoal admin history secret db -o json |
        jq -r '[.items[].object.data.password] | join(" ")')"
    machine_exec m1 shoal delete deployment/web secret/db
}

case_a_member_that_is_away_keeps_the_old_key_and_comes_back() {
    local old
    given_disposable_cluster
    old=$(sealing_key m1)
    machine_signal m5 agent KILL
    expect_soon 20 "m5 is dead" eval '[[ $(member_state m1 m5) == dead ]]'
    expect_fail 1 machine_exec m1 shoal key rotate --timeout 20s
    expect_match "why the old key stays" 'm5.*revoke' "$output"
    [[ $(sealing_key m1) != "$old" ]] || fail "the new key does not seal"
    cluster_agent_start m5
    expect_soon 20 "m5 has the new key" eval '[[ $(sealing_key m5) == "$(sealing_key m1)" ]]'
    cluster_await_members m1 5
    machine_exec m1 shoal key revoke "$old"
    expect_equal "keys" 1 "$(keys m5 '.keys | length')"
}

case_a_member_that_missed_a_revocation_is_told_what_to_do() {
    given_disposable_cluster
    machine_signal m5 agent KILL
    expect_soon 20 "m5 is dead" eval '[[ $(member_state m1 m5) == dead ]]'
    machine_exec m1 shoal node remove m5 # The others then stop probing it.
    machine_exec m1 shoal key revoke "$(sealing_key m1)"
    machine_agent_start m5 --join "$(machine_address m1)" --token-file /etc/shoal/token
    expect_soon 15 "m1 says so" grep -q 'needs a new token' "$(machine_log m1)"
    expect_soon 15 "m5 says so" grep -q 'needs a new token' "$(machine_log m5)"
    expect_equal "members" 4 "$(members_not_dead m1)"
    expect_soon 20 "m5 has no contact" eval '[[ $(members_not_dead m5) == 1 ]]'
    sleep 2 # Its problems are updated every second.
    output=$(machine_exec m5 shoal status --problems)
    expect_match "the status" "missed a key rotation.*shoal token" "$output"
    expect_no_match "the status" "node remove|dead|are down" "$output"
    expect_fail 1 machine_exec m5 shoal create configmap rejected
    expect_match "the advice of a write" "needs a new token" "$output"
    expect_no_match "the advice of a write" "node remove" "$output"
    expect_fail 1 machine_exec m5 shoal node remove m1
    expect_match "the removal" "other nodes are running" "$output"
    machine_signal m5 agent KILL
    cluster_share_token m1
    cluster_agent_start m5
    cluster_await_members m1 5
}

case_an_expired_token_admits_nobody() {
    local before
    given_cluster
    machine_exec m6 rm -rf /var/lib/shoal/late
    machine_exec m1 shoal token --ttl 1s >"$MACHINES_DIR/short"
    install -m 600 "$MACHINES_DIR/short" "$(machine_dir m6)/disk/etc-shoal/short"
    expect_no_match "what a token contains" "$(machine_exec m1 tail -c 40 /var/lib/shoal/key)" "$(cat "$MACHINES_DIR/short")"
    sleep 2 # wait until the token has expired
    before=$(refusals m1 expired_token)
    expect_fail 1 machine_exec m6 timeout 20 shoal agent --name m6 --data-dir /var/lib/shoal/late \
        --join "$(machine_address m1)" --token-file /etc/shoal/short
    expect_match "what the joiner says" 'rejected the token .*has expired .*shoal token' "$output"
    expect_soon 5 "m1 counts it" eval '(( $(refusals m1 expired_token) > before ))'
    expect_equal "members" 5 "$(members_not_dead m1)"
    machine_exec m6 rm -rf /var/lib/shoal/late
    machine_exec m6 rm /etc/shoal/short
    then_clean
}

case_a_banned_node_is_out_until_it_is_unbanned() {
    local before
    given_disposable_cluster
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    await_ready m1 10
    before=$(refusals m1 banned)
    machine_exec m1 shoal node ban m5 --reason 'found rooted'
    expect_soon 20 "ten pods on the others" _ready_is m1 10 m5
    expect_soon 45 "the others agree" digests_agree m1 m2 m3 m4
    expect_equal "m5 as m2 sees it" banned "$(member_state m2 m5)"
    expect_soon 10 "m1 counts what m5 sends" eval '(( $(refusals m1 banned) > before ))'
    expect_match "the list" 'm5 .*found rooted' "$(machine_exec m3 shoal node ban)"
    # The ban persists across a restart.
    machine_signal m2 agent KILL
    cluster_agent_start m2
    cluster_await_members m2 4
    expect_equal "m5 as m2 sees it after its restart" banned "$(member_state m2 m5)"
    expect_soon 45 "the others agree again" digests_agree m1 m2 m3 m4
    before=$(authority m2)
    expect_fail 1 machine_exec m1 shoal key rotate </dev/null
    expect_match "the question" 'Lockout: .*every kubeconfig file stops working.*add --yes' "$output"
    expect_no_match "the keys after a refusal" installed "$(machine_exec m1 shoal key list)"
    expect_match "what the rotation says" 'certificate authority was replaced' "$(machine_exec m1 shoal key rotate --yes)"
    expect_soon 5 "m2 shows a certificate of the new authority" eval '[[ $(authority m2) != "$before" ]]'
    expect_no_match "a further rotation" 'was replaced' "$(machine_exec m1 shoal key rotate)"
    machine_exec m3 shoal node unban m5
    expect_equal "m5 does not have the key" 4 "$(members_not_dead m1)"
    machine_signal m5 agent KILL
    cluster_share_token m1
    cluster_agent_start m5
    cluster_await_members m1 5
    machine_exec m1 shoal delete deployment web
}

# Verifies that proto/ fully specifies the protocol: an independent Python decoder must be able to read the agents'
# traffic.
case_a_second_implementation_opens_what_agents_send() {
    local live=$SHOAL_ROOT/tests/unit/format/wire/live.py captured=$MACHINES_DIR/shared/captured said name
    local -a decode=(python3 "$live" open "$MACHINES_DIR/key" "$captured")
    given_disposable_cluster
    machine_spawn m2 capture python3 -B "$live" capture 7600 "$captured"
    expect_soon 10 "the capture begins" test -e "$captured"
    machine_exec m1 shoal apply -f "$SHOAL_ROOT/examples/web.yaml"
    machine_signal m5 agent KILL
    cluster_agent_start m5
    await_ready m1 10
    (umask 077 && machine_exec m1 cat /var/lib/shoal/key >"$MACHINES_DIR/key")
    for name in $(cluster_names); do decode+=("$(machine_dir "$name")/disk/var-lib-shoal/state.mdb"); done
    expect_soon_match 30 "what it read" 'datagrams of 5 nodes:.* ack=[1-9].* assignment=[1-9].* member=[1-9].* ping=[1-9]' "${decode[@]}"
    machine_signal m2 capture KILL
    said=$("${decode[@]}") || fail "$said"
    expect_match "what it verified" '; [1-9][0-9]* records verified, 0 wrong' "$said"
    machine_exec m1 shoal delete deployment web
}
