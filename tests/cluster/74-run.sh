# shellcheck shell=bash
# shellcheck disable=SC2016,SC2154 # Conditions are strings, and the helpers set variables.
# The workspace of `shoal run`, from a workstation and by the editor of a confined namespace.

# _lab ARGUMENT...: runs shoal in $context. The process's ID is in /run/client.pid.
_lab() {
    machine_exec m6 sh -c 'echo $$ >/run/client.pid; exec "$@"' sh env -C "$context" TOKEN=private \
        "XDG_STATE_HOME=$context.state" "KUBECONFIG=$MACHINES_DIR/shared/lab.conf" shoal "$@"
}

_given_lab() {
    given_cluster
    _given_tenants lab
}

_remove_lab() {
    _remove_tenants lab
    rm -rf -- "$context" "$context".*
}

case_the_results_of_a_run_come_back() {
    local context client status=0 image=shoal.example/busybox:1 log=$MACHINES_DIR/shared/run.log
    _given_lab
    mkdir "$context/outputs" "$context/data"
    printf '.env\ndata\n' >"$context/.gitignore"
    echo KEY=secret >"$context/.env"
    echo old | tee "$context/data/rows" "$context/config" >"$context/notes"
    output=$(_lab run --rm --name a --include data --env-file .env -e TOKEN --image "$image" -- \
        sh -c 'test ! -e .env && echo $KEY $TOKEN $(cat data/rows) >outputs/model && echo new >config' 2>&1)
    expect_match "the report" 'Git ignores them.*: \.env.*Received config, outputs/model' "$output"
    expect_equal "the files" 'secret private old new' "$(cat "$context/outputs/model" "$context/config" | xargs)"
    expect_soon 30 "nothing is left" eval '[[ -z $(_lab get jobs,pvc,secrets -o name 2>/dev/null) ]]'

    # Neither a local change nor anything hostile is applied, so --rm keeps the workspace.
    _lab run --rm --name b -e TOKEN --image "$image" -- sh -c 'mkdir .git; echo x | tee notes .env .git/config saved
        ln -s /etc/passwd out; dd of=huge bs=1 count=0 seek=9000000000000; printf waiting...
        trap exit TERM; sleep 999 & wait' >"$log" 2>&1 &
    client=$!
    expect_soon 40 "a line without an end is shown" grep -q waiting... "$log"
    echo mine >"$context/notes"
    machine_signal m6 client INT
    wait "$client" || status=$?
    expect_equal "the exit code after Ctrl-C" 130 "$status"
    expect_match "the report" 'notes: it was changed here.*size: 1 file.*shoal cp -n lab job/b: \.' "$(<"$log")"
    expect_equal "the files" 'mine KEY=secret x' "$(cat "$context"/{notes,.env,saved} | xargs)"
    expect_equal "hostile files" '' "$(find "$context" -name .git -o -name out -o -name huge)"
    expect_equal "the value in the Job" 0 "$(_lab get job b -o yaml | grep -c private || true)"
    expect_fail 1 _lab cp job/b: .
    _lab cp job/b:notes "$context.notes"
    _lab delete job b
    expect_fail 1 _lab cp job/b: .
    expect_match "the way to a deleted Job's files" pvc/workspace-b-0 "$output"
    _lab cp pvc/workspace-b-0:/.env "$context.env"
    expect_equal "the files that stayed" 'x x' "$(cat "$context".{notes,env} | xargs)"
    expect_fail 1 _lab cp pvc/workspace-b-0:/out .
    expect_fail 125 _lab run --name b "$image" true
    expect_match "the error" 'has left its workspace' "$output"
    _lab delete pvc -l job-name=b

    _lab run -d --name hooks "$image" sh -c 'cd /workspace; mkdir .git; touch .git/hook plain'
    _lab wait job/hooks --for=condition=Complete --timeout=60s
    mkdir -p "$context.clone/.git"
    _lab cp pvc/workspace-hooks-0:/ "$context.clone"
    expect_equal "a copy into a repository" plain "$(find "$context.clone" -type f -printf %P)"
    _lab delete job/hooks pvc/workspace-hooks-0

    # Omissions are listed and fail nothing, and the user can name such a file.
    _lab run -d --name d "$image" sh -c 'cd /workspace; mkdir step; touch .cache step/.metadata tool; chmod +x tool'
    _lab wait job/d --for=condition=Complete --timeout=60s
    expect_match "the omissions" 'hidden: \.cache.*executable bits: tool.*succeeded' "$(_lab cp job/d: . 2>&1 && echo succeeded)"
    expect_equal "the files" step/.metadata "$(find "$context" \( -name .cache -o -name .metadata -o -name tool -executable \) -printf %P)"
    expect_fail 2 _lab cp job/d:/workspace/tool -
    _lab cp job/d:/workspace/.cache .
    _lab cp job/d:/workspace/tool .
    [[ -f $context/.cache && -x $context/tool ]] || fail "a file that was named did not arrive as it is"
    _lab cp job/d: .
    _lab delete job d
    # An omission fails the run only if it leaves an earlier result in the place of the new one.
    expect_fail 125 _lab run --name stale --image "$image" -- sh -c 'echo 1 >.cache'
    _lab delete job/stale pvc/workspace-stale-0
    rm "$context/.cache"
    _lab run --rm --image "$image" -- sh -c 'echo 2 | tee .cache >step/.metadata'
    expect_equal "a second run" 2 "$(find "$context" \( -name .cache -o -name .metadata \) -exec cat {} +)"

    # A line without a value in another file would pass that variable to the next run.
    mkdir "$context/stages"
    echo A=1 >"$context/stages/variables"
    ln -s stages "$context/stage"
    expect_fail 125 _lab run --name e --env-file stage/variables --image "$image" -- sh -c 'mkdir decoy; echo TOKEN >decoy/variables; rm stage; ln -s decoy stage'
    expect_equal "the link to the file of --env-file" stages "$(readlink "$context/stage")"
    _lab delete job/e pvc/workspace-e-0

    _lab run -d --name c --image "$image" -- sh -c 'echo later >config'
    _lab wait job/c --for=condition=Complete --timeout=60s
    _lab cp job/c: .
    expect_equal "the result of a detached run" later "$(<"$context/config")"
    _lab delete job c
    expect_soon 30 "the workspace goes with its Job" eval '[[ -z $(_lab get pvc -o name 2>/dev/null) ]]'
    _remove_lab
}

case_a_result_replaces_an_earlier_one() {
    local context advice image=shoal.example/busybox:1
    _given_lab
    train() { _lab run --image "$image" "${@:2}" -- sh -c "mkdir models; echo $1 >'models/my model'"; }
    model() { cat "$context/models/my model"; }
    echo models >"$context/.gitignore"
    train first --name a
    train second
    expect_equal "the second run" second "$(model)"
    _lab cp 'job/a:models/my model' models
    train third
    expect_equal "a run after a copy" third "$(model)"

    echo mine >"$context/models/my model"
    expect_fail 125 train fourth --rm
    expect_equal "a local change" mine "$(model)"
    advice=$(sed -n 's/^To replace your version, run: shoal //p' <<<"$output")
    eval "_lab $advice"
    expect_equal "the advice" fourth "$(model)"
    train fifth
    expect_equal "a run after the advice" fifth "$(model)"
    _remove_lab
}

case_old_runs_make_room_for_new_ones() {
    local context i image=shoal.example/busybox:1
    _given_lab
    write() { _lab run --image "$image" "${@:2}" -- sh -c "echo $1 >out"; }
    write 1 --name a
    write 2 --name a
    write 3 --name a -d
    _lab wait job/a --for=condition=Complete --timeout=60s
    machine_exec m6 env USER=colleague "KUBECONFIG=$MACHINES_DIR/shared/lab.conf" shoal cp job/a: "$context.colleague"
    expect_fail 125 write 4 --name a
    expect_match "the error" 'have not come back.*shoal cp -n lab job/a: \.' "$output"

    machine_exec m1 shoal apply -n lab -f - <<<'{apiVersion: v1, kind: ResourceQuota, metadata: {name: few}, spec: {hard: {persistentvolumeclaims: 2}}}'
    _lab run --name log-only "$image" echo accuracy
    for i in 5 6 7; do write "$i"; done
    expect_equal "the log of a run that takes no room" accuracy "$(_lab logs job/log-only)"
    expect_fail 1 _lab cp job/a: .
    expect_match "the newer result" 'out: the file here is the result of a later run' "$output"
    _lab cp job/a: . --overwrite out
    expect_equal "the result that had not come back" 3 "$(<"$context/out")"

    # Nobody has read the log of a detached run.
    _lab run -d --name unread "$image" echo loss
    _lab wait job/unread --for=condition=Complete --timeout=60s
    write 8
    write 9
    expect_equal "the log of a run that has made room" loss "$(_lab logs job/unread)"
    output=$(_lab run --name unread "$image" true 2>&1)
    expect_match "the log of a run that has lost its name" loss "$(eval "_lab $(sed -n 's/.*To read its log, run: shoal //p' <<<"$output")")"
    _lab delete jobs --all
    expect_equal "the workspaces" '' "$(_lab get pvc -o name 2>/dev/null)"

    # The second of these saves its work when it is deleted.
    for i in true 'echo 9 >out'; do
        _lab run -d --name b --image "$image" -- sh -c "trap '$i; exit' TERM; echo '8 ${#i}' >out; sleep 999 & wait"
        expect_soon 40 "a result of the running Job" eval '_lab cp job/b: . && [[ $(<"$context/out") == "8 ${#i}" ]]'
        output=$(_lab delete job b 2>&1)
    done
    expect_match "the warning" 'left its workspace.*pvc/workspace-b-0' "$output"
    _lab cp pvc/workspace-b-0:/out .
    expect_equal "the last result" 9 "$(<"$context/out")"
    _remove_lab
}

# The runner's --seed also selects the trees. ROUNDS repeats the attack on the same directories.
case_hostile_trees_do_not_steer_the_workstation() {
    local context
    _given_lab
    machine_exec m6 env "KUBECONFIG=$MACHINES_DIR/shared/lab.conf" \
        python3 "$SHOAL_ROOT/tests/cluster/hostile_trees.py" "$context" "$run_seed" "${ROUNDS:-1}"
    _remove_lab
}

case_runs_share_a_directory() {
    local context client status=0 image=shoal.example/busybox:1 log=$MACHINES_DIR/shared/run.log
    local -a clients=()
    _given_lab
    head -c 2000000 /dev/urandom >"$context/data"
    for client in 1 2 3 4 5 6; do
        _lab run --rm --image "$image" -- sh -c "echo $client >out$client" &
        clients+=($!)
    done
    for client in "${clients[@]}"; do wait "$client"; done
    expect_equal "the results of a sweep" '1 2 3 4 5 6' "$(cat "$context"/out? | xargs)"

    _lab run --name long --image "$image" -- sh -c 'trap "echo 7 >saved; exit" TERM; echo begun; sleep 999 & wait' >"$log" 2>&1 &
    client=$!
    expect_soon 40 "the run starts" grep -q begun "$log"
    expect_equal "advice on replicas" 0 "$(_lab status | grep -c 'no replica' || true)"
    _lab stop long
    wait "$client" || status=$?
    expect_equal "a run that is stopped from elsewhere" '143 7' "$status $(<"$context/saved")"
    _remove_lab
}

case_run_takes_the_options_of_docker() {
    local context image=shoal.example/busybox:1
    _given_lab
    echo hello >"$context/in"
    expect_equal "a plain run" '/ 7 $$ $(A)' "$(_lab run --rm -u 7 -e A=1 -m 64m --cpus .5 --shm-size 1g \
        --entrypoint sh "$image" -c 'echo $(pwd; id -u; ls /workspace) "$0"; echo x >/workspace/out' '$$ $(A)')"
    expect_equal "its result" x "$(<"$context/out")"
    expect_equal "a directory" hello "$(_lab run --rm -w /app -v "$context:/app" "$image" sh -c 'tee copy <in')"
    expect_equal "read-only paths" 'hello hello' "$(_lab run --rm --mount "type=bind,src=$context,target=/src,ro" \
        -v ./in:/in:ro "$image" cat /src/copy /in | xargs)"
    expect_equal "stdin" piped "$(echo piped | _lab run --rm -i --image "$image" -- tee typed)"
    expect_equal "its result" piped "$(<"$context/typed")"
    expect_fail 3 _lab run --rm -v rows:/data --restart on-failure:1 "$image" sh -c 'echo row >>/data/rows; exit 3'
    _lab cp pvc/rows:/rows .
    expect_equal "the attempts" 2 "$(wc -l <"$context/rows")"
    expect_fail 125 _lab run --rm --time 2s "$image" sh -c 'trap "exit 0" TERM; sleep 999 & wait'
    expect_match "the error" 'time limit' "$output"
    expect_fail 125 _lab run 127.0.0.1:1/missing:1
    expect_fail 127 _lab run --rm "$image" missing
    _lab run -d --name again "$image" true
    _lab wait job/again --for=condition=Complete --timeout=60s
    _lab delete job again
    _lab run --name again -p 8088:80 --image "$image" -- sh -c 'trap exit TERM; httpd -f -p 80 & wait' &
    expect_soon_equal 40 "the port on the workstation" hello machine_exec m6 curl -s http://127.0.0.1:8088/in
    machine_signal m6 client INT
    wait $! || true
    _lab delete pvc rows
    expect_soon_equal 30 "what is left" '' eval '_lab get jobs,pvc -o name 2>/dev/null'
    _remove_lab
}

case_cp_reads_a_volume_that_only_a_pod_can_mount() {
    local dir=$MACHINES_DIR/shared/static
    given_cluster
    mkdir -p "$dir/volume"
    (umask 077 && echo rows >"$dir/volume/table")
    machine_exec m1 shoal apply -f - <<YAML
apiVersion: v1
kind: PersistentVolume
metadata: {name: static}
spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, storageClassName: static, hostPath: {path: $dir/volume}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: static}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName: static, volumeName: static}
YAML
    machine_exec m1 shoal cp pvc/static:/ "$dir/copy"
    expect_equal "the file" rows "$(<"$dir/copy/table")"
    machine_exec m1 shoal delete pvc/static pv/static
    rm -r -- "$dir"
    remove_added_images
}

# The commonest invocations in Docker's guides, with only the program's name changed.
case_the_habits_of_docker_run_work() {
    local context=$MACHINES_DIR/shared/context image=shoal.example/busybox:1 name port
    given_cluster
    gpu_install m2
    gpu_plug m2 3b 0
    gpu_plug m2 3c 1
    gpu_rescan m2
    machine_exec m1 shoal create namespace habits
    mkdir "$context"
    echo key=value >"$context/.env"
    in_project() { machine_exec m1 env -C "$context" "XDG_STATE_HOME=$context.state" "$@"; }
    in_habits() { in_project shoal -n habits "$@"; }
    on_terminal() { in_project python3 "$SHOAL_ROOT/tests/cluster/terminal.py" shoal -n habits "$@" >/dev/null; }
    # shellcheck disable=SC2317 # expect_soon calls it.
    serves() { # serves JOB PORT: on the loopback interface of its node.
        machine_exec "$(in_habits get pods -l "job-name=$1" -o 'jsonpath={.items[0].spec.nodeName}')" \
            curl -sf "http://127.0.0.1:$2/passwd"
    }
    in_habits run "$image" true
    printf 'wait etc\nend 0\n' | on_terminal run -it "$image" ls /
    printf 'wait #\nsay exit 5\nend 5\n' | on_terminal run -it --rm "$image" sh
    printf 'wait .env\nend 0\n' | on_terminal run -it --mount "type=bind,src=$context,target=/src" "$image" ls -A /src
    name=$(in_habits run -d "$image" sh -c 'echo 7 >/data.txt && trap exit TERM && { sleep 999 & wait; }')
    expect_soon_equal 30 "the file" 7 in_habits exec "$name" cat /data.txt
    for port in '-d -p 8080:80' '-dp 127.0.0.1:3000:80' '-d --name web -p 8081:80'; do
        # shellcheck disable=SC2086 # It has several options.
        name=$(in_habits run $port "$image" sh -c 'trap exit TERM; httpd -f -p 80 -h /etc & wait')
        port=${port%:80}
        expect_soon 30 "the port $port" serves "$name" "${port##*[ :]}"
    done
    expect_match "a variable" foo=bar "$(in_habits run -e foo=bar "$image" env)"
    expect_match "a file of variables" key=value "$(in_habits run --env-file .env "$image" env)"
    name=$(in_habits run -d -e PASSWORD=secret --memory=512m --cpus=.5 -v todo-db:/etc/todos "$image" touch /etc/todos/db)
    in_habits wait "job/$name" --for=condition=Complete --timeout=60s
    in_habits cp pvc/todo-db:/db .
    expect_equal "the directory" db "$(in_habits run -w /app -v "$context:/app" "$image" ls)"
    expect_match "the GPUs" PET_NPROC_PER_NODE=2 "$(in_habits run --rm --gpus all "$image" env)"
    expect_fail 2 in_habits run -d --network todo-app --network-alias mysql "$image"
    expect_match "the equivalent" '--name NAME' "$output"
    machine_exec m1 shoal delete namespace habits
    expect_soon 30 "the uploads are deleted" eval '[[ -z $(_image_objects) ]]'
    rm -rf -- "$context" "$context.state"
    remove_added_images
    gpu_uninstall m2
}
