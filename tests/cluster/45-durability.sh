# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # Conditions are passed to expect_soon as strings.
# Acknowledged writes survive kill -9 of all agents, a lost disk, a torn file, a full disk, and a restore from backup.

# write_on VIA LEVEL FILE: creates and deletes namespaces with --ack LEVEL until it is killed. Appends "+ NAME" to FILE
# when a creation is acknowledged, "? NAME" before requesting a deletion, and "- NAME" when the deletion is
# acknowledged.
write_on() {
    local name
    local -i i
    for ((i = 0; ; i++)); do
        name=$1-$2-$BASHPID-$i
        printf 'apiVersion: v1\nkind: Namespace\nmetadata:\n  name: %s\n' "$name" |
            machine_exec "$1" shoal apply -f - --ack "$2" >/dev/null 2>&1 || continue
        printf '+ %s\n' "$name" >>"$3"
        ((i % 4 == 3)) || continue
        printf '? %s\n' "$name" >>"$3"
        machine_exec "$1" shoal delete namespace "$name" --wait=false --ack "$2" >/dev/null 2>&1 || continue
        printf -- '- %s\n' "$name" >>"$3"
    done
}

namespaces_on() { machine_exec "$1" shoal get namespaces -o json | jq -r '.items[] | select(.status.phase == "Active").metadata.name' | sort; }

# expect_acknowledged FILE...: checks that every machine reflects all acknowledged creations and deletions.
expect_acknowledged() {
    local name there kept gone
    kept=$(comm -23 <(sed -n 's/^+ //p' "$@" | sort) <(sed -n 's/^? //p' "$@" | sort))
    gone=$(sed -n 's/^- //p' "$@" | sort)
    for name in $(cluster_names); do
        there=$(namespaces_on "$name")
        expect_equal "acknowledged and lost on $name" "" "$(comm -23 <(echo "$kept") <(echo "$there"))"
        expect_equal "deleted and back on $name" "" "$(comm -12 <(echo "$gone") <(echo "$there") | grep . || true)"
    done
}

# Set ROUNDS=200 for a long run, or SEED=N to repeat a run.
case_kill_9_of_all_agents_under_writes_loses_nothing_acknowledged() {
    local -i round rounds=${ROUNDS:-3} seed=${SEED:-$RANDOM}
    local -a writers
    local dir name file
    given_disposable_cluster
    dir=$MACHINES_DIR/writes
    mkdir -p "$dir"
    RANDOM=$seed
    printf 'seed %d\n' "$seed"
    for ((round = 1; round <= rounds; round++)); do
        writers=()
        for name in m1:local m2:majority m3:all; do
            (exec 2>/dev/null; write_on "${name%:*}" "${name#*:}" "$dir/${name%:*}") &
            writers+=($!)
        done
        for name in m1 m2 m3; do expect_soon 15 "a first write on $name" test -s "$dir/$name"; done
        sleep "0.$((RANDOM % 900 + 100))" # Kills at a random moment.
        for name in $(cluster_names | shuf --random-source=<(yes "$RANDOM")); do machine_signal "$name" agent KILL; done
        kill "${writers[@]}" 2>/dev/null || true
        wait "${writers[@]}" 2>/dev/null || true
        for name in $(cluster_names); do cluster_agent_spawn "$name"; done
        for name in $(cluster_names); do cluster_await_agent "$name"; done
        cluster_await_members m3 "$CLUSTER_SIZE"
        expect_soon 15 "all agree (round $round, seed $seed)" digests_agree
        expect_acknowledged "$dir"/*
        ((round % 10 != 0)) || printf 'round %d: %d acknowledged\n' "$round" "$(cat "$dir"/* | grep -c '^[+-]')"
    done
    printf '%d rounds, %d writes acknowledged, none lost\n' "$rounds" "$(cat "$dir"/* | grep -c '^[+-]')"
    for file in "$dir"/*; do expect_match "something was acknowledged on ${file##*/}" '[+]' "$(cat "$file")"; done
}

apply_namespace() { # VIA NAME [FLAG...]
    printf 'apiVersion: v1\nkind: Namespace\nmetadata:\n  name: %s\n' "$2" | machine_exec "$1" shoal apply -f - "${@:3}"
}

case_a_majority_outlives_the_machine_that_took_the_write_and_its_disk() {
    given_disposable_cluster
    apply_namespace m2 precious --ack majority
    machine_power_off m2
    rm -rf -- "$(machine_dir m2)/disk/var-lib-shoal"
    mkdir -p "$(machine_dir m2)/disk/var-lib-shoal"
    expect_soon_match 20 "namespaces on m4" precious namespaces_on m4
    # With two more of the five nodes down there is no majority, and the error reports that.
    machine_power_off m3
    machine_power_off m5
    expect_fail 1 apply_namespace m1 lonely --ack majority --ack-timeout 2
    expect_match "what it says" 'stored on 2 of 5 known members' "$output"
    expect_match "it stands" lonely "$(namespaces_on m4)"
    apply_namespace m1 modest --ack local
}

case_a_torn_state_file_is_refused_and_replaced_by_the_others() {
    local state
    given_disposable_cluster
    apply_namespace m1 shared --ack all
    machine_signal m3 agent KILL
    state=$(machine_dir m3)/disk/var-lib-shoal/state.mdb
    # Corrupt every page after the two meta pages, because the cluster's history determines which pages are in use.
    dd if=/dev/urandom of="$state" bs=4096 seek=2 count=$(($(stat -c %s "$state") / 4096 - 2)) conv=notrunc status=none
    truncate -s -4096 "$state"
    cluster_agent_spawn m3
    expect_soon 5 "the agent says that its file is damaged" eval 'grep -q "is damaged" "$(machine_log m3)"'
    expect_match "what to do" 'start the agent with --join' "$(tail -n 3 "$(machine_log m3)")"
    mv -- "$state" "$state.torn"
    cluster_agent_start m3
    expect_soon 5 "it has everything again" eval '[[ $(namespaces_on m3) == *shared* ]]'
}

case_a_damaged_record_is_repaired_from_the_others() {
    local id
    given_disposable_cluster
    apply_namespace m1 rotting --ack all
    id=$(machine_exec m3 shoal get node m3 -o 'jsonpath={.metadata.uid}')
    machine_signal m3 agent KILL
    LC_ALL=C sed -i s/rotting/rotuing/g "$(machine_dir m3)/disk/var-lib-shoal/state.mdb"
    cluster_agent_start m3
    expect_soon 20 "it has the record again" eval '[[ $(namespaces_on m3) == *rotting* ]]'
    expect_equal "its identity" "$id" "$(machine_exec m3 shoal get node m3 -o 'jsonpath={.metadata.uid}')"
    expect_soon_match 10 "the report" 'state.mdb was damaged.*namespaces//rotuing' eval 'machine_exec m1 shoal status | tr -s "\n " " "'
    machine_exec m3 rm /var/lib/shoal/damage-report
    expect_soon 20 "the warning ends" eval '! machine_exec m1 shoal status | grep "was damaged"'
}

case_a_founder_that_lost_its_state_does_not_found_the_cluster_again() {
    local data name
    given_disposable_cluster
    data=$(machine_dir m1)/disk/var-lib-shoal
    apply_namespace m1 shared --ack all
    expect_soon 10 "m1 has noted its peers" grep -qF "$(machine_address m2)" "$data/peers"
    for name in $(cluster_names); do machine_power_off "$name"; done
    rm -- "$data/state.mdb"
    machine_power_on m1
    cluster_agent_start m1
    expect_soon 10 "it waits for them" eval '[[ $(machine_exec m1 shoal status) == *"has not received"* ]]'
    machine_power_on m2
    cluster_agent_start m2
    expect_soon 20 "it has everything again" eval '[[ $(namespaces_on m1) == *shared* ]]'
}

case_a_full_disk_is_reported_and_survived() {
    local -i i
    local spare image
    given_disposable_cluster
    spare=m$((CLUSTER_SIZE + 1))
    # The new node could be chosen to keep a copy of an image. That download would take the filler's space for a moment,
    # and removing the small filler would then leave the disk full.
    expect_soon 30 "m1 releases the images of earlier cases" _images_are_unused m1
    for image in "${fixture_images[@]}"; do machine_exec m1 shoal image rm "shoal.example/${image/-/:}"; done
    machine_exec "$spare" mount -t tmpfs -o size=4M tmpfs /var/lib/shoal
    machine_agent_start "$spare" --join "$(machine_address m1)" --token-file /etc/shoal/token
    expect_soon 10 "$spare answers" machine_exec "$spare" shoal status
    apply_namespace "$spare" before
    machine_exec "$spare" shoal apply -f - <<<'{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: entry},
        spec: {defaultBackend: {service: {name: none, port: {number: 80}}}}}'
    machine_exec "$spare" dd if=/dev/zero of=/var/lib/shoal/filler bs=64k status=none 2>/dev/null || true
    machine_exec "$spare" dd if=/dev/zero of=/var/lib/shoal/filler2 bs=1k status=none 2>/dev/null || true
    # The state file may still have free pages. These objects exceed the size of the disk, so one of them must be
    # rejected.
    for ((i = 0; i < 200; i++)); do
        machine_exec "$spare" shoal create configmap "full-$i" --from-literal "text=$(printf '%032000d' "$i")" \
            >/dev/null 2>"$MACHINES_DIR/full" || break
    done
    expect_match "the refusal" 'No space left|is full|cannot store' "$(cat "$MACHINES_DIR/full")"
    expect_match "$spare still tells" before "$(namespaces_on "$spare")"
    expect_fail 1 machine_exec "$spare" shoal leave
    expect_soon 10 "its Ingress is open again" machine_exec m1 curl -sS -m 2 "http://$(machine_address "$spare")/" </dev/null
    apply_namespace m1 elsewhere
    expect_soon 5 "it reaches $spare, too" eval '[[ $(namespaces_on "$spare") == *elsewhere* ]]'
    machine_exec "$spare" rm /var/lib/shoal/filler /var/lib/shoal/filler2
    expect_soon 10 "writes are taken again" apply_namespace "$spare" after
    expect_soon_match 20 "after on m2" after namespaces_on m2
}

case_a_backup_is_restored_and_what_was_deleted_stays_deleted() {
    local spare
    given_disposable_cluster
    spare=m$((CLUSTER_SIZE + 1))
    apply_namespace m1 kept --ack all
    apply_namespace m1 doomed --ack all
    machine_exec m1 shoal admin state save /var/lib/shoal/saved --with-keys
    expect_fail 1 machine_exec m1 shoal admin state save /var/lib/shoal/saved
    expect_match "an existing file" 'already exists' "$output"
    machine_exec m2 shoal delete namespace doomed --wait=false --ack all
    apply_namespace m2 later --ack all
    expect_fail 1 machine_exec m1 shoal admin state restore /var/lib/shoal/saved --force
    expect_match "while the agent runs" 'in use by process' "$output"
    machine_signal m1 agent KILL
    expect_fail 1 machine_exec m1 shoal admin state restore /var/lib/shoal/saved
    expect_match "over a state" 'already has a state; use --force' "$output"
    machine_exec m1 shoal admin state restore /var/lib/shoal/saved --force
    cluster_agent_start m1
    expect_soon 10 "all agree" digests_agree
    expect_match "namespaces on m1" 'kept.*later' "$(namespaces_on m1 | tr '\n' ' ')"
    expect_no_match "namespaces everywhere" doomed "$(for name in $(cluster_names); do namespaces_on "$name"; done)"
    # A backup without keys restores as a different node of the cluster.
    machine_exec m1 shoal apply --ack all -f - <<<'{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: open-sesame}}'
    expect_soon 5 "m2 has the Secret" machine_exec m2 shoal get secret db
    machine_exec m2 shoal admin state save /var/lib/shoal/open
    cp -- "$(machine_dir m2)/disk/var-lib-shoal/open" "$(machine_dir "$spare")/disk/var-lib-shoal/open"
    expect_fail 3 machine_exec "$spare" shoal admin state restore /var/lib/shoal/open
    expect_match "what it cannot open" 'default/db' "$output"
    machine_agent_start "$spare" --join "$(machine_address m1)" --token-file /etc/shoal/token
    expect_soon 10 "$spare answers" machine_exec "$spare" shoal status
    cluster_await_members m1 $((CLUSTER_SIZE + 1))
    expect_soon 10 "$spare knows what came later" eval '[[ $(namespaces_on "$spare") == *later* && $(namespaces_on "$spare") != *doomed* ]]'
    # Back up a node whose agent is not running.
    machine_signal "$spare" agent KILL
    machine_exec "$spare" shoal admin state save /var/lib/shoal/second --data-dir /var/lib/shoal
}

# Follows "Restore a whole cluster" in docs/how-to/backup-file.md, for a cluster of $1 nodes.
_restore_and_take_over() {
    local -a lost
    local name
    discard_cluster
    machines_make 4
    cluster_start "$1"
    mapfile -t lost < <(cluster_names)
    machine_exec m1 shoal admin state save /var/lib/shoal/saved --with-keys
    for name in "${lost[@]}"; do machine_power_off "$name"; done
    cp -- "$(machine_dir m1)/disk/var-lib-shoal/saved" "$(machine_dir m3)/disk/var-lib-shoal/"
    machine_exec m3 shoal admin state restore /var/lib/shoal/saved
    machine_agent_start m3
    cluster_await_agent m3
    cluster_share_token m3
    machine_agent_start m4 --join "$(machine_address m3)" --token-file /etc/shoal/token
    cluster_await_agent m4
    expect_soon 30 "the takeover" machine_exec m3 shoal node remove "${lost[@]}" --node-is-off
    expect_soon 20 "leases work" machine_exec m4 shoal lease list
    discard_cluster
}
case_a_restored_cluster_takes_over_after_other_nodes_have_joined() { _restore_and_take_over 2; }
case_a_restored_single_node_takes_over_after_another_has_joined() { _restore_and_take_over 1; }

case_secrets_whose_key_is_lost_are_restored_or_rewritten() {
    local name
    discard_cluster
    machines_make 2
    cluster_start 1
    for name in restored rewritten; do
        machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: Secret
metadata: {name: $name, annotations: {kubectl.kubernetes.io/last-applied-configuration: '{}'}}
stringData: {password: sesame}
YAML
    done
    machine_exec m1 shoal get secret restored -o json | jq '{apiVersion: "v1", kind: "ConfigMap",
        metadata: {name: "owned", ownerReferences: [{apiVersion, kind} + (.metadata | {name, uid})]}}' | machine_exec m1 shoal apply -f -
    machine_exec m1 shoal admin state save /var/lib/shoal/saved-open
    machine_exec m1 shoal admin state save /var/lib/shoal/saved-keys --with-keys
    machine_power_off m1
    cp -- "$(machine_dir m1)"/disk/var-lib-shoal/saved-* "$(machine_dir m2)/disk/var-lib-shoal/"
    expect_fail 3 machine_exec m2 shoal admin state restore /var/lib/shoal/saved-open
    machine_agent_start m2
    cluster_await_agent m2
    expect_fail 1 machine_exec m2 shoal get secret restored -o json
    expect_match "the reason" 'which this node does not have' "$output"
    # A backup without the values cannot repair the Secret, so its restore must stop before the workloads.
    mkdir -p "$MACHINES_DIR/shared/keyless"
    echo sesame >"$(machine_dir m2)/disk/var-lib-shoal/password"
    machine_exec m2 shoal backup configure "$MACHINES_DIR/shared/keyless" --password-file /var/lib/shoal/password --schedule @yearly --force
    expect_fail 1 machine_exec m2 shoal backup run
    expect_fail 1 machine_exec m2 shoal restore --backup latest -n default --overwrite
    expect_match "the reason" 'secret default/restored: .*which this node does not have' "$output"
    machine_exec m2 shoal restore /var/lib/shoal/saved-keys configmap/owned --overwrite
    machine_exec m2 shoal restore /var/lib/shoal/saved-keys secret/restored --overwrite
    machine_exec m2 shoal patch secret rewritten -p '{"data": {"password": "bmV3"}}'
    expect_equal "the restored value" sesame "$(machine_exec m2 shoal get secret restored -o json | jq -r '.data.password | @base64d')"
    machine_exec m2 shoal admin state save /var/lib/shoal/saved-later --with-keys
    expect_no_match "a later backup" 'cannot be decrypted' "$(machine_exec m2 shoal restore /var/lib/shoal/saved-later --list)"
}

case_a_deleted_namespace_is_restored_into_the_running_cluster() {
    given_cluster
    machine_exec m1 shoal apply --ack all -f - <<'YAML'
{apiVersion: v1, kind: Namespace, metadata: {name: undo, labels: {team: a}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: undo}, stringData: {password: sesame}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: undo}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: undo}
spec:
  replicas: 0
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: 'shoal.example/web:1'}]}}
YAML
    machine_exec m2 shoal admin state save /tmp/before
    machine_exec m1 shoal delete namespace undo --ack all
    expect_soon 10 "its objects are gone" eval '[[ -z $(machine_exec m2 shoal get secrets,services,deployments,replicasets -A -o name | grep -w "db\|web") ]]'
    await_replication
    expect_match "the listing" 'undo +secret/db' "$(machine_exec m2 shoal restore /tmp/before --list)"
    expect_match "the restore" 'deployment.apps/web in undo restored' "$(machine_exec m2 shoal restore /tmp/before -n undo)"
    expect_soon 5 "m3 has the Secret" eval '[[ $(machine_exec m3 shoal get secret db -n undo -o json | jq -r ".data.password | @base64d") == sesame ]]'
    expect_no_match "a second restore" 'restored|skipped' "$(machine_exec m2 shoal restore /tmp/before -n undo)"
    machine_exec m2 shoal patch secret db -n undo -p '{"stringData": {"password": "wrong"}}'
    expect_fail 3 machine_exec m2 shoal restore /tmp/before secret/db -n undo
    expect_match "a changed object" 'exists and differs' "$output"
    machine_exec m2 shoal restore /tmp/before secret/db -n undo --overwrite
    expect_equal "its value" sesame "$(machine_exec m2 shoal get secret db -n undo -o json | jq -r '.data.password | @base64d')"
    machine_exec m2 shoal delete namespace undo --ack all
    machine_exec m2 rm /tmp/before
    then_clean
}
