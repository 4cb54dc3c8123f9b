# shellcheck shell=bash
# shellcheck disable=SC2034 # The scripts that source this file read sim_nodes.
# What scripts/test and scripts/nightly share: the sanitizer build, its test suites, and parallel simulator runs.
# Source it after common.sh and results.sh.

jobs=$(nproc)
# Each seed simulates six seconds of writes and faults, and then gives the cluster up to two minutes to converge.
sim_nodes=20 sim_duration_s=6

export ASAN_OPTIONS=abort_on_error=1:detect_leaks=1:strict_string_checks=1
export UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1
# Check's default timeout of four seconds is too short for sanitized tests on a busy machine.
export CK_DEFAULT_TIMEOUT=60 CK_TIMEOUT_MULTIPLIER=4

# Compiles everything with ASan and UBSan, but links no test program.
# Line tables are enough for the sanitizers' reports, and are much cheaper than full debugging information.
compile_sanitize() {
    # shellcheck disable=SC2015
    [[ -f $SHOAL_BUILD_SANITIZE/build.ninja ]] || CC_LD=mold meson setup "$SHOAL_BUILD_SANITIZE" -Doptimization=0 \
        -Ddebug=false -Dc_args=-g1 -Db_sanitize=address,undefined -Db_lundef=false || return
    ninja -C "$SHOAL_BUILD_SANITIZE" build.ninja || return
    ninja -C "$SHOAL_BUILD_SANITIZE" -t inputs all | grep '\.o$' |
        xargs -x -s 1000000 ninja -C "$SHOAL_BUILD_SANITIZE" -j "$jobs"
}

# Also links the test programs, which mold does much faster than the default linker. They take several gigabytes, and
# writing those can stall the disk for a minute. So run no test with a timeout until this has returned.
build_sanitize() {
    compile_sanitize && ninja -C "$SHOAL_BUILD_SANITIZE" -j "$jobs" && sync -f "$SHOAL_BUILD_SANITIZE"
}

# meson_suites BUILD_DIRECTORY LOG_NAME OPTION...: runs `meson test` and takes the results from its log, not from its exit
# status. It uses one process more than there are CPUs, because the tests of the runtime mostly wait.
meson_suites() {
    local build=$1 log=$2
    shift 2
    rm -f -- "$build/meson-logs/$log.json"
    meson test -C "$build" --no-rebuild --quiet --num-processes $((jobs + 1)) --timeout-multiplier 3 \
        --logbase "$log" "$@" >/dev/null 2>&1 || true
    results_meson "$build" "$log"
}

# sim_seeds FIRST COUNT COMMAND...: runs COUNT seeds of the simulator, divided among one process per CPU.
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
