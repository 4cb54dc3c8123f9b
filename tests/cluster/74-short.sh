# shellcheck shell=bash
# shellcheck disable=SC2016,SC2154 # Conditions are strings, and the helpers set variables.
# A model from one Compose service, and training from one command, both by the editor of a confined namespace.
source "$SHOAL_ROOT/tests/lib/sources.sh"

# _short ARGUMENT...: runs shoal in $context.
_short() { machine_exec m6 env -C "$context" "KUBECONFIG=$MACHINES_DIR/shared/lab.conf" shoal "$@"; }

_short_given_gpus() {
    local name
    given_cluster
    _given_tenants lab
    for name in "$@"; do
        gpu_install "$name"
        gpu_plug "$name" 3b 0
        gpu_plug "$name" 3c 1
        gpu_rescan "$name"
    done
}

_short_ask() {
    machine_exec m6 curl -sk -m 60 -w '%{http_code}' -H "Authorization: Bearer $1" \
        --resolve "llm.example:443:$(machine_address m3)" https://llm.example/weights
}

case_one_compose_service_serves_a_model_from_zero() {
    local context
    _short_given_gpus m2
    sources_serve
    mkdir -p "$sources_dir/org/small"
    printf 'weights ' >"$sources_dir/org/small/weights"
    sources_secret lab
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$context/key" -out "$context/crt" \
        -subj /CN=llm.example -addext subjectAltName=DNS:llm.example 2>/dev/null
    _short create secret tls llm --cert crt --key key
    cat >"$context/compose.yaml" <<YAML
services:
  llm:
    image: shoal.example/busybox:1
    command: httpd -f -p 8080 -h /model
    stop_grace_period: 1s
    gpus: [{count: 1}]
    deploy: {update_config: {order: stop-first}}
    x-shoal:
      source: {url: 'hf://org/small', target: /model, endpoint: '$sources_url', secret: source}
      ingress: {host: llm.example, port: 8080, tls_secret: llm, token: '\${TOKEN}'}
      autoscale: {min: 0, idle: 30s}
      concurrency: 1
YAML
    echo TOKEN=sk-old >"$context/.env"
    _short up --timeout 60s
    expect_equal "the response" 'weights 200' "$(_short_ask sk-old)"
    expect_soon 90 "the model sleeps" eval '[[ -z $(_short get pods -o name 2>/dev/null) ]]'
    echo TOKEN=sk-new >"$context/.env"
    _short up --timeout 60s
    expect_match "the response to the old token" '401$' "$(_short_ask sk-old)"
    expect_equal "the pods that it woke" '' "$(_short get pods -o name 2>/dev/null)"
    expect_equal "the response that wakes the model" 'weights 200' "$(_short_ask sk-new)"
    _short down
    expect_equal "the autoscalers" '' "$(_short get hpa -o name 2>/dev/null)"

    machine_signal m6 sources TERM
    _remove_tenants lab
    rm -r -- "$context"
    gpu_uninstall m2
}

case_one_command_trains_on_two_nodes() {
    local context client status=0 log=$MACHINES_DIR/shared/train.log image=shoal.example/busybox:1
    _short_given_gpus m2 m3
    head -c 2000000 /dev/urandom >"$context/data"
    echo .env | tee "$context/.env" >"$context/.gitignore"
    echo 'test ! -e .env && touch new && echo "rank $PET_NODE_RANK/$PET_NNODES*$PET_NPROC_PER_NODE $(wc -c <data)" | tee out$PET_NODE_RANK' >"$context/train"
    _short run -d --name first --gpus 1 "$image" sh -c 'trap exit TERM; sleep 999 & wait'
    _short run --name train --gpus 2 --nodes 2 --image "$image" -- sh train >"$log" 2>&1 &
    client=$!
    expect_soon 40 "the position is shown" eval 'cat "$log"; grep -q "position 1 of" "$log"'
    _short delete job first
    wait "$client" || fail "the run failed: $(<"$log")"
    expect_equal "the lines of the ranks" 2 "$(grep -c 'rank [01]/2\*2 2000000' "$log")"
    expect_equal "the results" 'rank 1/2*2 2000000' "$(<"$context/out1")"
    echo >>"$context/data"
    expect_match "the changes" 'sent [0-9]{2}Ki.*2000001' "$(_short run --nodes 1 --image "$image" -- sh -c 'wc -c <data' 2>&1)"

    expect_fail 7 _short run --nodes 2 --no-upload --image "$image" -- \
        sh -c '[ $RANK = 0 ] || { echo broken; exit 7; }; trap "exit 1" TERM; sleep 999 & wait'
    expect_match "the output" "broken.*exit code 7" "$output"

    expect_equal "the size of a long line and a progress bar" 6000002 "$(_short run --no-upload --image "$image" -- \
        sh -c 'for end in x "\r"; do yes | head -c 3000000 | tr "\n" $end; echo; done' | wc -c)"

    _short run --name again --gpus 2 --nodes 2 --priority-class shoal-preemptible --no-upload --image "$image" -- \
        sh -c 'mkdir saved || exit 3; trap "exit 1" TERM; echo saved; sleep 999 & wait' >"$log" 2>&1 &
    client=$!
    expect_soon 40 "the first attempt runs" eval '[[ $(grep -c " saved$" "$log") == 2 ]]'
    _short run --gpus 1 "$image" true
    wait "$client" || status=$?
    expect_equal "the exit code of the second attempt" 3 "$status"
    expect_fail 125 _short run --no-upload --image 127.0.0.1:1/missing:1

    _remove_tenants lab
    rm -r -- "$context"
    gpu_uninstall m2
    gpu_uninstall m3
}
