# shellcheck shell=bash
# shellcheck disable=SC2034 # sim_nodes is read by the scripts that source this.
# What scripts/test and scripts/nightly share: the sanitized build, its tests, and seeds of the simulator on all
# processors. Sourced after common.sh and results.sh.

jobs=$(nproc)
# Six virtual seconds of writes and faults a seed, then up to two minutes to settle.
sim_nodes=20 sim_duration_s=6

export ASAN_OPTIONS=abort_on_error=1:detect_leaks=1:strict_string_checks=1
export UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1
# Check gives a test four seconds; sanitizers on a busy machine take longer.
export CK_DEFAULT_TIMEOUT=60 CK_TIMEOUT_MULTIPLIER=4

# A hundred test programs are linked: mold does that in a tenth of the time.
build_sanitize() {
    # shellcheck disable=SC2015
    [[ -f $SHOAL_BUILD_SANITIZE/build.ninja ]] || CC_LD=mold meson setup "$SHOAL_BUILD_SANITIZE" --buildtype=debug \
        -Db_sanitize=address,undefined -Db_lundef=false
    ninja -C "$SHOAL_BUILD_SANITIZE" -j "$jobs"
}

# meson_suites LOGNAME OPTION...: its log is what counts, so its own status is ignored. One process more than there are
# processors, because the tests of the runtime mostly wait.
meson_suites() {
    local log=$1
    shift
    rm -f -- "$SHOAL_BUILD_SANITIZE/meson-logs/$log.json"
    meson test -C "$SHOAL_BUILD_SANITIZE" --no-rebuild --quiet --num-processes $((jobs + 1)) --timeout-multiplier 3 \
        --logbase "$log" "$@" >/dev/null 2>&1 || true
    results_meson "$SHOAL_BUILD_SANITIZE" "$log"
}

# sim_seeds FIRST COUNT COMMAND...: one process a processor, each with its share of the seeds.
sim_seeds() {
    local -i first=$1 share=$(($2 / jobs)) rest=$(($2 % jobs)) index status=0
    local -a pids=()
    shift 2
    for ((index = 0; index < jobs; index++)); do
        "$@" --nodes "$sim_nodes" --duration "$sim_duration_s" --seeds $((share + (index < rest))) --first-seed "$first" --quiet &
        pids+=($!)
        first+=$((share + (index < rest)))
    done
    for index in "${!pids[@]}"; do
        wait "${pids[index]}" || status=1
    done
    return "$status"
}
