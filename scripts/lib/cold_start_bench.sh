# shellcheck shell=bash
# The cold start benchmark of scripts/bench. Each trial has its own copy of examples/on-demand.yaml, so that all of them
# become idle at once.

# cold_apply NAME [SED_SCRIPT]
cold_apply() {
    sed -e "s/on-demand/$1/g" -e "${2:-}" "$SHOAL_ROOT/examples/on-demand.yaml" | machine_exec m1 shoal apply -f - >/dev/null
}

# cold_request COUNT NAME MACHINE...: prints the statuses, and the seconds until the first and the last response.
cold_request() {
    local name
    local -a addresses=()
    for name in "${@:3}"; do addresses+=("$(machine_address "$name")"); done
    machine_exec m1 python3 "$SHOAL_ROOT/scripts/lib/burst.py" "$1" "$2.example" "${addresses[@]}"
}

# cold_row TITLE PREFIX TRIALS: wakes the Deployments one at a time, through each node in turn.
cold_row() {
    local -i trial
    local statuses first min median max times=''
    for ((trial = 1; trial <= $3; trial++)); do
        read -r statuses first _ < <(cold_request 1 "$2-$trial" "m$((trial % CLUSTER_SIZE + 1))")
        [[ $statuses == '{"200":1}' ]] || die "$2-$trial: $statuses"
        times+=$first$'\n'
        sleep 0.5
    done
    read -r min median max < <(spread <<<"${times%$'\n'}")
    row "$1" "$min" "$median" "$max" "<= 0.3" - ""
}

cold_is_idle() { [[ $(pods m1 '[.items[] | select(.metadata.deletionTimestamp == null)] | length') == 0 ]]; }

bench_cold_start() {
    local -i trials=${1:?} trial
    local statuses first last
    step "cold start: nginx scaled to zero on $CLUSTER_SIZE machines, $trials trials. The times include the start of nginx."
    cold_apply burst
    for ((trial = 1; trial <= trials; trial++)); do
        cold_apply "plain-$trial"
        cold_apply "probed-$trial" '/image:/a\        readinessProbe: {httpGet: {path: /healthz, port: http}}'
        cold_apply "lingering-$trial" '/containerPort:/a\        lifecycle: {preStop: {sleep: {seconds: 600}}}\n      terminationGracePeriodSeconds: 600'
    done
    sleep 30
    await 120 cold_is_idle || die "the Deployments did not scale to zero: $(machine_exec m1 shoal get hpa)"
    heading "seconds"
    cold_row "first request" plain "$trials"
    cold_row "the same with a readiness probe" probed "$trials"
    (($(pods m1 '[.items[] | select(.metadata.deletionTimestamp != null)] | length') >= trials)) || die "the last pods have exited"
    cold_row "while the last pod terminates" lingering "$trials"
    # shellcheck disable=SC2046 # One argument per machine.
    read -r statuses first last < <(cold_request 1000 burst $(cluster_names))
    [[ $statuses == '{"200":1000}' ]] || die "1,000 first requests: $statuses"
    say "    1,000 concurrent first requests all succeeded, after $first to $last s"
}
