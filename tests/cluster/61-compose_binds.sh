# shellcheck shell=bash
# Bind mounts of a project, for the editor of one namespace on a workstation. tests/release/compose-binds upgrades them.
# shellcheck disable=SC2016 # The containers expand their variables.

# _binds_in CHECKOUT ARGUMENT...: each checkout is on a workstation with its own records.
_binds_in() {
    mkdir -p "$MACHINES_DIR/shared/home-$1"
    machine_exec m6 env -C "$MACHINES_DIR/shared/$1" HOME="$MACHINES_DIR/shared/home-$1" \
        KUBECONFIG="$MACHINES_DIR/shared/editor.conf" shoal "${@:2}" </dev/null
}
_binds() { _binds_in one "$@"; }
_binds_show() { _binds exec app sh -c "$1" | xargs; }

case_local_files_reach_a_service_and_its_files_come_back() {
    local dir=$MACHINES_DIR/shared/one before said
    given_compose_editor
    compose_write one <<'YAML'
services:
  app:
    <<: {SLEEPER}
    user: '1000'
    environment: {VERSION: '1'}
    deploy: {update_config: {delay: 1s}}
    volumes: [./src:/src, ./acme.json:/acme.json, './conf:/conf:ro', './key:/key:ro', ./out/new:/out]
    configs: [note]
  root: {SLEEPER, deploy: {update_config: {delay: 1s}}, volumes: ['./own:/own:ro', './own/key:/key:ro']}
configs: {note: {file: note}}
YAML
    mkdir -p "$dir"/{src/empty,conf}
    echo 1 | tee "$dir"/{src/{code,lock,edited},conf/a,key,note} >/dev/null
    touch "$dir/acme.json"
    chmod 600 "$dir"/{acme.json,key}
    install -o 101 -m 700 -d "$dir/own/closed"
    install -o 101 -g 102 -m 640 "$dir/key" "$dir/own/key"
    _binds up
    expect_equal "the owners" '101:102:640 101:102:640 101:0:700' "$(_binds exec root stat -c %u:%g:%a /key /own/key /own/closed | xargs)"
    expect_equal "the files" '600 600 1 1' "$(_binds_show 'test -d /src/empty && stat -c %a /acme.json /key && cat /key /conf/a')"
    _binds exec app sh -ec 'echo saved >/acme.json; ! touch /conf/a; ! touch /key'

    # A restart sends files, but not the Compose file.
    echo 2 | tee "$dir"/{src/code,conf/a,key,note} >/dev/null
    mkdir "$dir/conf/empty"
    sed -i "s/VERSION: '1'/VERSION: '2'/" "$dir/compose.yaml"
    _binds restart
    expect_equal "the restart" '1 2 2 2 2 saved' \
        "$(_binds_show 'test -d /conf/empty && echo $VERSION && cat /src/code /conf/a /key /note /acme.json')"
    sed -i "s/VERSION: '2'/VERSION: '1'/" "$dir/compose.yaml"
    before=$(_binds ps -q app)
    _binds up
    expect_equal "the pod after the next up" "$before" "$(_binds ps -q app)"

    # The next up undoes the files of a run, although the service's own have not changed.
    echo other >"$dir/src/code"
    _binds run app grep other /src/code
    echo 2 >"$dir/src/code"
    _binds up
    expect_equal "the files after a run" 2 "$(_binds_show 'cat /src/code')"
    before=$(_binds ps -q app)
    _binds up
    expect_equal "the pod after another up" "$before" "$(_binds ps -q app)"

    # A command brings back what it writes, with the precautions for results.
    echo 3 >"$dir/src/code"
    _binds run app sh -c 'cp /src/code /src/0001; echo run | tee /src/lock /out/a /src/Dockerfile; chmod +x /src/0001'
    expect_equal "the results" '3 run run' "$(cat "$dir"/{src/0001,src/lock,out/new/a} | xargs)"
    [[ ! -x $dir/src/0001 && ! -e $dir/src/Dockerfile && ! -s $dir/acme.json ]]
    echo mine >"$dir/src/edited"
    expect_fail 125 _binds exec --fetch app sh -c 'echo exec | tee /src/lock /src/edited'
    expect_match "a local change" 'Not received: edited: it was changed here.* app: \. --overwrite src/edited' "$output"
    expect_equal "the second results" 'exec mine' "$(cat "$dir"/src/{lock,edited} | xargs)"
    expect_fail 1 _binds cp app: .
    _binds cp app: . --overwrite src/edited
    expect_equal "the advice" exec "$(<"$dir/src/edited")"
    echo mine >"$dir/src/edited"
    expect_equal "a single file" 'saved 600' "$(<"$dir/acme.json") $(stat -c %a "$dir/acme.json")"

    # The service's files stay until they are named, and a missing path changes nothing.
    echo mine >"$dir/acme.json"
    rm -r "$dir"/{src/0001,conf}
    expect_fail 1 _binds up
    expect_match "the warning" 'Kept files .*edited' "$output"
    expect_equal "the service's files" 'exec saved 3 2' "$(_binds_show 'cat /src/edited /acme.json /src/0001 /conf/a')"
    _binds restart --overwrite src/edited --overwrite src/0001 --overwrite acme.json
    expect_equal "the named files" 'mine mine exec' "$(_binds_show 'test ! -e /src/0001 && cat /src/edited /acme.json /src/lock')"
    _binds exec app sh -c 'echo again >/acme.json'
    rm "$dir/acme.json"
    _binds up
    expect_equal "a file that is missing here" again "$(_binds_show 'cat /acme.json')"
    expect_match "a mistyped path" 'does not exist here' "$(_binds restart --overwrite src/typo 2>&1)"
    expect_fail 1 _binds restart --overwrite key
}

case_up_fails_if_a_service_keeps_a_local_change_out() {
    local dir=$MACHINES_DIR/shared/one image=shoal.example/busybox:1
    given_compose_editor
    compose_write one <<'YAML'
services:
  app: {SLEEPER, deploy: {update_config: {delay: 1s}}, volumes: ['./data:/data:ro']}
  train: {SLEEPER, profiles: [jobs], volumes: [./data:/data]}
YAML
    follow() { eval "_binds $(sed -n "s/^  To $1 yours, run: shoal //p" <<<"$output")"; }
    mkdir "$dir/data"
    printf 'model\n*.log\n' >"$dir/.gitignore"
    echo 0 >"$dir/data/settings"
    _binds run train sh -c 'cd /data; echo 1 | tee model settings app.log db rows'

    # A copy that has fallen behind, a database and what Git ignores are state, not changes.
    _binds run -d train sh -c 'echo 2 >/data/rows'
    expect_soon_equal 30 "the rows" 2 eval '_binds cp pvc/one-dir-data:/rows ../rows 2>/dev/null && cat "$dir/../rows"'
    printf 'SQLite format 3\0' | tee "$dir"/data/{db,app.log} >/dev/null
    _binds up

    _binds run --image "$image" -- sh -c 'echo 2 >data/model'
    expect_fail 1 _binds up
    expect_fail 1 _binds up
    expect_match "the second failure" 'Not deployed: data/model: service app' "$output"
    follow deploy
    expect_equal "the files" '2 2 1 1' "$(_binds_show 'cd /data; cat model rows db app.log')"

    echo mine >"$dir/data/settings"
    expect_fail 1 _binds restart app
    follow 'give up'
    _binds up
    expect_equal "the settings" '1 1' "$(<"$dir/data/settings") $(_binds_show 'cat /data/settings')"
}

case_a_colleague_is_asked_before_ignored_files_are_replaced() {
    local shared=$MACHINES_DIR/shared
    given_compose_editor
    compose_write one <<<"{name: one, services: {app: {SLEEPER, deploy: {update_config: {delay: 1s}}, volumes: [./src:/src]}}}"
    mkdir -p "$shared/one/src/models"
    echo models/ >"$shared/one/.gitignore"
    echo team | tee "$shared"/one/src/{code,models/a,models/b} >/dev/null
    cp -a "$shared"/{one,clone}
    _binds up
    echo mine | tee "$shared"/clone/src/{code,models/a} >/dev/null
    rm "$shared/clone/src/models/b"
    expect_fail 1 _binds_in clone restart
    expect_fail 1 _binds_in clone up
    expect_match "the question" 'deletes files .*/one: src/models/b.Warning: this replaces files .*/one: src/models/a.*--yes' "$output"
    expect_equal "the files" 'team team team' "$(_binds_show 'cat /src/code /src/models/*')"
    cp "$shared"/one/src/models/* "$shared/clone/src/models"
    expect_match "the note" 'replace those that were sent from' "$(_binds_in clone up 2>&1)"
    echo other >"$shared/one/src/models/a"
    _binds up --yes
    expect_equal "the files after the consent" 'team other team' "$(_binds_show 'cat /src/code /src/models/*')"
}

case_watch_does_not_deploy_an_edited_compose_file() {
    local dir=$MACHINES_DIR/shared/one log=$MACHINES_DIR/shared/log
    given_compose_editor
    compose_write one <<<"services: {app: {SLEEPER, environment: [A=1, B=\$B], volumes: ['./conf:/conf:ro']}}"
    echo B=1 >"$dir/.env"
    echo 1 >"$dir/conf"
    compose_in_background "$log" up --watch
    expect_soon_match 60 "the start" Watching cat "$log"
    sed -i s/=1/=2/ "$dir"/{compose.yaml,.env}
    echo 'services: {app: {environment: [C=2]}}' >"$dir/compose.override.yaml"
    echo 2 >"$dir/conf"
    expect_soon_equal 40 "the update" '2 1 1' _binds_show 'cat /conf; echo $A $B $C'
    compose_interrupt
}

case_a_checkout_without_the_data_deletes_none() {
    local shared=$MACHINES_DIR/shared
    given_compose_editor
    compose_write one <<'YAML'
name: one
services:
  app: {SLEEPER, deploy: {update_config: {delay: 1s}}, volumes: [./data:/data]}
YAML
    mkdir -p "$shared"/{one,clone}/data
    touch "$shared"/{one,clone}/data/.gitkeep
    cp "$shared/one/compose.yaml" "$shared/clone"
    echo 1 >"$shared/one/data/set"
    _binds up
    expect_match "the note" 'keeps those that were sent from' "$(_binds_in clone up 2>&1)"
    _binds_in clone restart
    _binds_in clone down
    expect_match "the result" 'Not received: ./data' "$(_binds_in clone run app cp /data/set /data/result 2>&1)"
    _binds_in clone up
    expect_equal "the data after a run" 1 "$(_binds_show 'cat /data/set && rm /data/result')"
    _binds up
    expect_equal "the data" 1 "$(_binds_show 'cat /data/set')"
    rm "$shared/one/data/set"
    _binds restart
    expect_equal "the sender's deletion" .gitkeep "$(_binds_show 'ls -A /data | grep -v shoal-files')"
}

case_a_rollback_restores_what_a_partial_checkout_has_deleted() {
    local shared=$MACHINES_DIR/shared all='changed created kept sent' show='cat /data/*'
    local service='{SLEEPER, deploy: {update_config: {delay: 1s}}, volumes: [./data:/data]}'
    given_compose_editor
    compose_write one <<<"{name: one, services: {app: $service}}"
    compose_write empty <<<"{name: one, services: {app: $service, other: {SLEEPER}}}"
    compose_write partial <<<"{name: one, services: {app: $service, new: $service}}"
    mkdir "$shared"/{one,partial}/data
    echo kept | tee "$shared"/{one,partial}/data/kept >"$shared/one/data/changed"
    echo sent >"$shared/one/data/sent"
    _binds up
    _binds exec app sh -c 'echo changed >/data/changed && echo created >/data/created'
    _binds_in empty up
    _binds_in partial up app
    expect_equal "the files after a partial checkout" 'changed created kept' "$(_binds_show "$show")"
    _binds rollback
    expect_equal "the files after a rollback" "$all" "$(_binds_show "$show")"
    _binds_in partial up new
    expect_equal "the files after a new service" 'changed created kept' "$(_binds_show "$show")"
    _binds rollback
    expect_equal "the files after its rollback" "$all" "$(_binds_show "$show")"
}

# A reader's old pod outlives a failed update, whose pod has changed the files of both.
case_undoing_a_failed_update_restores_a_readers_files() {
    local dir=$MACHINES_DIR/shared/one undo
    given_compose_editor
    compose_write one <<'YAML'
services:
  app:
    <<: {SLEEPER}
    volumes: ['./conf:/conf:ro']
    healthcheck: {test: 'grep good /conf/a && touch /started || test -e /started', interval: 1s}
  tool: {SLEEPER, profiles: [jobs], volumes: [./conf:/conf]}
YAML
    mkdir "$dir/conf"
    echo good >"$dir/conf/a"
    _binds up
    [[ $(_binds up --verbose 2>&1) != *'app.volumes'*'/conf is kept'* ]] || fail "the note asks for :ro again"
    echo bad >"$dir/conf/a"
    expect_fail 1 _binds up --timeout 10s
    expect_equal "the file after the reversal" good "$(_binds_show 'cat /conf/a')"
    for undo in up 'rollback app' 'restart app'; do
        echo bad >"$dir/conf/a"
        expect_fail 1 _binds up --timeout 10s --keep-failed
        expect_equal "the file of the failed version" bad "$(_binds_show 'cat /conf/a')"
        echo good >"$dir/conf/a"
        # shellcheck disable=SC2086 # A command and its operand.
        _binds $undo
        expect_equal "the file after $undo" good "$(_binds_show 'cat /conf/a')"
    done
}

case_a_checkout_without_nested_data_deletes_none() {
    local shared=$MACHINES_DIR/shared
    given_compose_editor
    compose_write one <<<"{name: one, services: {app: {SLEEPER, deploy: {update_config: {delay: 1s}},
        volumes: [./src:/src, ./src/data:/data, ./src/out:/out]}}}"
    mkdir -p "$shared"/one/src/{data,out}
    touch "$shared"/one/src/{code,data/.gitkeep,out/.gitkeep}
    cp -a "$shared"/{one,clone}
    echo 1 >"$shared/one/src/data/set"
    _binds up
    expect_fail 125 _binds_in clone run app sh -c 'echo 2 | tee /data/result /out/result'
    _binds_in clone up
    expect_equal "the data" 1 "$(_binds_show 'cat /data/set')"
    expect_equal "a result beside no sent files" 2 "$(<"$shared/clone/src/out/result")"
}

case_another_directory_does_not_get_the_same_data() {
    local shared=$MACHINES_DIR/shared
    given_compose_editor
    compose_write one <<<"services: {app: {SLEEPER, deploy: {update_config: {delay: 1s}}, volumes: [../live/data:/data]}}"
    mkdir -p "$shared"/{live,test}/data
    _binds up
    sed -i s/live/test/ "$shared/one/compose.yaml"
    expect_fail 1 _binds up
    expect_match "the refusal" 'is that of ../live/data' "$output"
}

case_a_restore_undoes_an_overwrite() {
    local dir=$MACHINES_DIR/shared/one
    given_compose_editor
    compose_write one <<<"services: {app: {SLEEPER, deploy: {update_config: {delay: 1s}}, volumes: [./data:/data]}}"
    mkdir "$dir/data"
    echo local >"$dir/data/db"
    _binds up
    _binds exec app sh -c 'echo rows >/data/db'
    _binds volume snapshot one-dir-data saved
    _binds restart --overwrite data/db
    machine_exec m1 shoal volume restore one-dir-data --from saved --replace -n team
    expect_equal "the restored data" rows "$(_binds_show 'cat /data/db')"
    _binds restart --overwrite data/db
    expect_equal "a later request" local "$(_binds_show 'cat /data/db')"
}

case_an_older_copy_never_changes_a_database() {
    local shared=$MACHINES_DIR/shared log=$MACHINES_DIR/shared/log name
    local state='cd /data && find . -name .shoal-files -prune -o -type f -print | sort | xargs grep .'
    given_compose_editor
    compose_write one <<<"{name: shop, services: {app: {SLEEPER, deploy: {update_config: {delay: 1s}}, volumes: [./data:/data]}}}"
    mkdir "$shared/one/data"
    echo 0 | tee "$shared"/one/data/{db,seed} >/dev/null
    _binds up
    cp -a "$shared/one" "$shared/two"
    _binds exec app sh -c 'echo 1 | tee /data/db /data/log1'
    _binds cp app: .
    _binds exec app sh -c 'rm /data/log1; echo 2 | tee /data/db /data/log2'
    _binds_in two cp app:/data .
    _binds exec app sh -c 'rm /data/log2; echo 3 | tee /data/db /data/log3'
    expect_equal "the copies" '1 1 2 2' "$(cat "$shared"/{one/data/{db,log1},two/data/{db,log2}} | xargs)"
    for name in two one; do
        echo "$name" >"$shared/$name/data/seed"
        _binds_in "$name" up
        expect_equal "the data after $name" "./db:3 ./log3:3 ./seed:$name" "$(_binds_show "$state")"
    done

    # A fetch changes local files, which --watch must not send back.
    mkdir -p "$shared/one/data/pg/base"
    echo 1 | tee "$shared"/one/data/pg/{PG_VERSION,base/{changed,deleted}} >/dev/null
    _binds restart --overwrite data/pg
    compose_in_background "$log" up --watch
    expect_soon_match 60 "the start" Watching cat "$log"
    rm "$shared/one/data/pg/base/deleted"
    echo stale | tee "$shared"/one/data/{db,db-wal,log1,pg/base/changed} >/dev/null
    expect_soon_match 20 "the warnings" 'changed was not updated' cat "$log"
    expect_soon_match 20 "the warnings" 'db-wal was not updated' cat "$log"
    expect_soon_match 20 "the warnings" 'db was not updated' cat "$log"
    expect_soon_match 20 "the warnings" 'log1 was not updated' cat "$log"
    compose_interrupt KILL || true
    expect_equal "the data after --watch" './db:3 ./log3:3 ./pg/PG_VERSION:1 ./pg/base/changed:1 ./pg/base/deleted:1 ./seed:one' \
        "$(_binds_show "$state")"
}

case_a_fetch_changes_no_settings_and_deletes_nothing_later() {
    local shared=$MACHINES_DIR/shared said
    given_compose_editor
    compose_write one <<<"{name: shop, services: {app: {SLEEPER, deploy: {update_config: {delay: 1s}},
        volumes: [./photos:/photos, ./photos/new:/new, '~/.ssh:/ssh', ../library:/library]}}}"
    cp -a "$shared/one" "$shared/two"
    mkdir -p "$shared"/{one/photos,home-one/.ssh}
    echo 1 >"$shared/one/photos/old"
    _binds up
    said=$(_binds exec --fetch app sh -c 'echo 2 | tee /ssh/authorized_keys /library/a /new/a' 2>&1)
    expect_equal "the settings" '' "$(ls "$shared/home-one/.ssh")"
    expect_match "the omission" 'Not received: ~/.ssh, because it is hidden' "$said"
    expect_equal "the results" '2 2' "$(cat "$shared"/{library/a,one/photos/new/a} | xargs)"

    # The second checkout lacks the directory.
    expect_fail 1 _binds_in two cp app: .
    expect_match "the hint" 'shoal cp -n [a-z-]+ pvc/[a-z-]+-dir-photos:/ DESTINATION' "$output"
    _binds_in two up
    expect_equal "the files" '1 2' "$(_binds_show 'cat /photos/old /new/a')"
}
