# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2154 # The user's shell expands the commands. The caller shares variables with this file.
# The chores of tests/release/first-month. They take their commands from the guides, and must work in any order.
# $home is the user's directory, $project is the guestbook's, and $dir/guests lists the rows that the database must have.

CHORES=(change-value roll-back undo-rollout rotate-secret explain-crash read-old-logs grant-access nightly-job add-node
    maintenance remove-dead-node ban-node restore-backup restore-copy resize-volume scale-database alert https typos)

# ---- The user

# follow GUIDE START [PLACEHOLDER=VALUE]...: runs a command of docs/GUIDE (see guide_command) in the project's directory.
# follow_on MACHINE GUIDE START...: runs it as root on that machine, in the shared directory.
follow() {
    local command
    command=$(guide_command "docs/$1" "${@:2}") || return
    printf '$ %s\n' "$command" >&2
    user_shell "cd examples/guestbook; $command"
}
follow_on() {
    local command
    command=$(guide_command "docs/$2" "${@:3}") || return
    printf '%s# %s\n' "$1" "$command" >&2
    machine_exec "$1" env -C "$dir" PATH="$SYSTEMD_PATH" bash -eo pipefail -c "$command" </dev/null
}

# ---- The project

project_up() { follow getting-started/compose.md 'shoal up'; }
# project_edit FILE SED_SCRIPT
project_edit() { user_shell "cd examples/guestbook; sed -i.old ${2@Q} $1; ! cmp -s $1 $1.old && rm $1.old"; }
# project_set NAME VALUE: passes a variable from .env to the web servers.
project_set() {
    grep -q "^ *$1:" "$project/compose.yaml" || project_edit compose.yaml "/PGUSER/a\\      $1: \${$1}"
    user_shell "cd examples/guestbook; sed -i /^$1=/d .env; echo $1=$2 >>.env"
}
# ready_pods APP FIELD
ready_pods() { user_shell "shoal get pods -l app=$1 -o json" | jq -r "$pods_jq .items[] | select(ready) | $2"; }
_web_pods_print() {
    local pod said=''
    for pod in $(ready_pods web .metadata.name); do said+="$(user_shell "shoal exec $pod -- $1") "; done
    [[ $said == "$2 $2 $2 " ]]
}
# expect_in_web_pods COMMAND OUTPUT
expect_in_web_pods() { expect_soon 30 "'$1' prints '$2' in each web pod" _web_pods_print "$@"; }

guestbook() { user_shell "curl -fsS -m 10 $* https://$domain/"; }
add_guest() {
    expect_soon 60 "the guestbook responds" guestbook
    guestbook -d "$1"
    echo "$1" >>"$dir/guests"
}
# Waits only for a response. The first one must have exactly the right rows.
_save_guests() { guestbook --connect-to "::$(machine_address "$1"):" >"$dir/page"; }
expect_guests() {
    local name names
    names=$(node_names)
    for name in ${names:?}; do
        expect_soon 60 "$name serves the guestbook" _save_guests "$name"
        expect_equal "the guests on $name" "Guests: $(paste -sd, "$dir/guests" | sed 's/,/, /g')" "$(<"$dir/page")"
    done
}

# ---- The nodes

node_names() { user_shell 'shoal get nodes -o json' | jq -r '.items[].metadata.name'; }
database_node() { user_shell 'shoal get pvc data -o jsonpath={.status.shoal.node}'; }
node_without_database() { node_names | grep -vx "$(database_node)" | sed -n 1p; }
_status_matches() { [[ $(user_shell 'shoal status') =~ $1 ]]; }

# A node that is listed as Ready may still be unable to serve objects or to run pods.
expect_joined() {
    expect_soon 60 "$1 is Ready" user_shell "shoal get node $1 | grep -w Ready"
    expect_equal "the nodes named $1" 1 "$(node_names | grep -cx "$1")"
    expect_soon 60 "$1 serves objects" machine_exec "$1" timeout 10 shoal get deployment hello
    user_shell "shoal apply -f - <<<'{apiVersion: v1, kind: Pod, metadata: {name: probe}, spec: {restartPolicy: Never,
        nodeSelector: {kubernetes.io/hostname: $1}, containers: [{name: main, image: nginx, command: [nginx, -v]}]}}'"
    expect_soon 120 "$1 runs a pod" user_shell 'shoal get pod probe -o jsonpath={.status.phase} | grep Succeeded'
    user_shell 'shoal delete pod probe'
}
join_node() {
    follow how-to/nodes.md 'shoal node add admin@host2' "host2=host${1#m}"
    expect_joined "$1"
}

_replica_is_after() {
    user_shell 'shoal get pvc data -o json' | jq -e --argjson since "$1" 'any(.status.shoal.replication.replicas[]?; .instantMs / 1000 > $since)'
}

# ---- Changing the application

chore_change_value() {
    local database
    database=$(ready_pods db .metadata.uid)
    project_set PGAPPNAME guestbook
    project_up
    expect_in_web_pods 'printenv PGAPPNAME' guestbook
    expect_equal "the database's pod" "${database:?}" "$(ready_pods db .metadata.uid)"
}

# recover_from_typo GUIDE START: deploys a typo, and recovers with that command. The file is fixed, but not deployed.
recover_from_typo() {
    project_set PGDATABASE postgres
    project_up
    project_set PGDATABASE postgers
    expect_fail 1 project_up
    expect_match "the failure" 'database "postgers" does not exist' "$output"
    expect_guests
    follow "$@"
    user_shell 'shoal rollout status deployment/web'
    expect_in_web_pods 'printenv PGDATABASE' postgres
    project_set PGDATABASE postgres
}
chore_roll_back() { recover_from_typo getting-started/compose.md 'shoal rollback'; }
chore_undo_rollout() { recover_from_typo reference/commands.md 'shoal rollout undo deployment web'; }

chore_rotate_secret() {
    local value
    project_edit compose.yaml $'/init: true/a\\    secrets: [api-key]\n/^volumes:/i secrets: {api-key: {file: ./api-key}}'
    for value in first second; do
        user_shell "echo $value >examples/guestbook/api-key"
        project_up
        expect_in_web_pods 'cat /run/secrets/api-key' "$value"
    done
}

chore_resize_volume() {
    local size='shoal get pvc data -o jsonpath={.spec.resources.requests.storage}'
    user_shell "kubectl patch pvc data -p '{\"spec\": {\"resources\": {\"requests\": {\"storage\": \"5Gi\"}}}}'"
    project_up
    expect_equal "the size after a patch" 5Gi "$(user_shell "$size")"
    project_edit compose.yaml 's/{replicas: 1,/{size: 10Gi, replicas: 1,/'
    project_up
    expect_equal "the size from the file" 10Gi "$(user_shell "$size")"
    expect_soon 120 "a warning about the large directory" user_shell 'shoal status | grep "PVC default/data is in a directory"'
    follow how-to/volumes.md 'shoal annotate pvc data shoal.dev/filesystem'
}

chore_scale_database() {
    expect_fail 1 follow reference/confirmations.md 'shoal scale deployment/db'
    expect_match "the warning" 'SecondWriter.*--yes' "$output"
    expect_equal "the replicas" 1 "$(user_shell 'shoal get deployment db -o jsonpath={.spec.replicas}')"
}

chore_nightly_job() {
    user_shell 'sed s/busybox:1/debian:12-slim/ examples/nightly-training.yaml | shoal apply -f -'
    follow how-to/jobs.md 'shoal create job NAME --from' cronjob/NAME=cronjob/nightly-training NAME=training
    expect_soon 60 "the Job completes" user_shell 'shoal get job training -o jsonpath={.status.succeeded} | grep -x 1'
    expect_match "the log" 'epoch 3' "$(follow how-to/jobs.md 'shoal logs -f job/')"
}

chore_https() {
    resolve www.example.com m1 m2 m3
    user_shell 'shoal expose deployment/hello --name site --port 80'
    guide_code docs/how-to/https.md 'Request a certificate' >"$home/site.yaml"
    user_shell 'shoal apply -f site.yaml'
    expect_soon 120 "a trusted certificate" user_shell 'curl -fsS -m 10 https://www.example.com/ | grep "Welcome to nginx"'
    follow how-to/https.md 'shoal describe ingress'
}

chore_typos() {
    output=$(user_shell "shoal apply --dry-run -f - <<<'{apiVersion: v1, kind: Pod, metadata: {name: typo},
        spec: {containers: [{name: main, image: nginx, resources: {limits: {memory: 512m}}}]}}'" 2>&1) || true
    expect_match "a memory limit" 'did you mean 512M' "$output"
    project_edit compose.yaml s/x-shoal:/x-shaol:/
    output=$(user_shell 'cd examples/guestbook; shoal up --dry-run' 2>&1) || true
    project_edit compose.yaml s/x-shaol:/x-shoal:/
    expect_match "a misspelled extension" 'x-shaol.*x-shoal' "$output"
}

# ---- Finding out what happens

chore_explain_crash() {
    local hint
    user_shell "kubectl create deployment worker --image debian:12-slim -- sh -c 'echo starting; echo QUEUE is not set; exit 1'"
    expect_soon 60 "status quotes the log" _status_matches 'QUEUE is not set.*Hint: '
    hint=$(follow how-to/troubleshooting.md 'shoal status' | grep -oP 'Hint: .*?`\Kshoal logs[^`]*' | sed -n 1p)
    expect_match "the output of '$hint'" 'starting' "$(user_shell "$hint")"
    user_shell 'shoal delete deployment worker'
}

chore_read_old_logs() {
    user_shell "curl -fsS https://$domain/before-the-restart"
    follow getting-started/compose.md 'shoal restart web'
    user_shell 'shoal rollout status deployment/web'
    expect_match "the logs" 'GET /before-the-restart' "$(follow how-to/logs.md 'shoal logs deployment/web --since')"
}

_alert_arrived() { jq -se --arg key "$1" --arg status "$2" 'any(.[].alerts[]?; .key == $key and .status == $status and .hint != "")' "$dir/alerts"; }
chore_alert() {
    local node
    node=$(node_without_database)
    user_shell 'echo http://hooks.example.com/slack >examples/guestbook/slack-url'
    : >"$dir/alerts"
    follow how-to/alerts.md 'shoal alert add'
    follow how-to/alerts.md 'shoal alert test'
    expect_soon 30 "the test message" jq -se 'any(.text)' "$dir/alerts"
    machine_link_down "$node"
    await 120 _alert_arrived "cluster/node/$node/NodeDown" firing || true
    machine_link_up "$node"
    _alert_arrived "cluster/node/$node/NodeDown" firing
    # The time doubles each time that an earlier chore has caused the same alert.
    expect_soon 300 "the end of the alert" _alert_arrived "cluster/node/$node/NodeDown" resolved
}

chore_grant_access() {
    local alice='KUBECONFIG=examples/guestbook/alice.kubeconfig shoal'
    follow how-to/access.md 'shoal access create' shop=default
    follow how-to/access.md '(umask 077; shoal kubeconfig --access'
    expect_match "the pods that a viewer sees" 'db-' "$(user_shell "$alice get pods")"
    expect_fail 1 user_shell "$alice delete deployment web"
    expect_fail 1 user_shell "$alice get secrets"
    follow how-to/access.md 'shoal access revoke'
    expect_soon 10 "the credential is rejected" user_shell "! $alice get pods"
}

# ---- Maintaining nodes

chore_add_node() {
    sshd_start m7
    install -- "$SHOAL_BIN" "$dir/shoal"
    follow_on m1 how-to/nodes.md '(umask 077; shoal token'
    follow_on m7 how-to/nodes.md './shoal install --join' host1=m1
    expect_joined m7
}

chore_maintenance() {
    local node
    node=$(database_node)
    expect_fail 1 follow how-to/nodes.md 'shoal node drain' "m3=$node"
    expect_match "the warning" 'StrandedByVolume.*--move-volumes' "$output"
    expect_guests
    follow how-to/nodes.md 'shoal node drain' "m3=$node --move-volumes"
    [[ $(database_node) != "$node" ]] || fail "the volume is still on $node"
    expect_guests
    machine_exec "$node" env PATH="$SYSTEMD_PATH" systemctl restart shoal
    cluster_await_agent "$node"
    follow how-to/nodes.md 'shoal node uncordon' "m3=$node"
    expect_joined "$node"
}

# Replication is asynchronous, so only the rows that a replica has must survive.
chore_remove_dead_node() {
    local node
    expect_soon 120 "a replica has every row" _replica_is_after "$(($(date +%s) + 1))"
    node=$(database_node)
    machine_power_off "$node"
    expect_soon 60 "status advises the removal" _status_matches "shoal node remove $node"
    expect_soon 180 "the database fails over" guestbook
    follow how-to/nodes.md 'shoal node remove' "m3=$node"
    expect_guests
    replace_machine "$node"
    join_node "$node"
    follow how-to/troubleshooting.md 'shoal net check'
}

chore_ban_node() {
    local node
    node=$(node_without_database)
    machine_power_off "$node"
    follow how-to/keys.md 'shoal node ban NAME' "NAME=$node"
    replace_machine "$node"
    join_node "$node"
    expect_fail 1 follow how-to/keys.md 'shoal key rotate'
    expect_match "the warning" 'Lockout.*--yes' "$output"
    follow how-to/keys.md 'shoal key rotate' 'rotate=rotate --yes'
    follow how-to/workstation.md 'ssh host1 sudo shoal kubeconfig' 'merge=merge --replace'
    follow how-to/troubleshooting.md 'shoal net check'
}

# ---- Restoring data

# undo_mistake GUIDE START...: adds a row, which that command must remove. A later row must outlast the database's pod.
undo_mistake() {
    expect_match "the bad row" mistake "$(guestbook -d mistake)"
    follow "$@"
    expect_guests
    add_guest restored
}

chore_restore_backup() {
    start_object_store
    follow how-to/backup.md 'head -c 24'
    follow how-to/backup.md 'shoal backup configure s3:' https://s3.example.com=http://s3.example.com:9000
    follow how-to/backup.md 'shoal backup run'
    follow how-to/backup.md 'shoal backup list pvc/data'
    undo_mistake how-to/backup.md 'shoal volume restore data --backup' shop=default
}

chore_restore_copy() {
    local copy
    copy=$(follow how-to/snapshots.md 'shoal volume snapshot data' | grep -oP 'persistentvolumeclaim/\K\S+(?= is a copy)')
    undo_mistake how-to/snapshots.md 'shoal volume restore data --from' "data-20260131-120000=$copy"
    user_shell "shoal delete pvc $copy"
}
