# shellcheck shell=bash
# shellcheck disable=SC2034 # The scripts that source this file read its variables.
# What the levels of scripts/test share: the builds with sanitizers, Meson's test suites, and parallel simulator runs.
# Source it after common.sh and results.sh.

jobs=$(nproc)
# Each seed simulates six seconds of writes and faults, and then gives the cluster up to two minutes to converge.
sim_nodes=20 sim_duration_s=6
first_level_suites=(unit property golden fuzz seeds) # The suite `integration` joins them where containers can be created.

# tests/meson.build has the same options, so that `meson test` repeats a failure.
export ASAN_OPTIONS=abort_on_error=1:detect_leaks=1:strict_string_checks=1
export UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1
SHOAL_BUILD_FUZZ=${SHOAL_BUILD_FUZZ:-$SHOAL_ROOT/build-fuzz}

# Line tables are enough for the sanitizers' reports, and are much cheaper than full debugging information.
sanitizer_options=(-Ddebug=false -Dc_args=-g1 '-Db_sanitize=address,undefined' -Db_lundef=false -Dwerror=true)

# build_sanitize [TARGET...]: builds with ASan and UBSan. The test programs take several gigabytes. Writing those can stall
# the disk for a minute, so this waits for it.
# shellcheck disable=SC2120
build_sanitize() {
    [[ -f $SHOAL_BUILD_SANITIZE/build.ninja ]] ||
        CC_LD=mold meson setup "$SHOAL_BUILD_SANITIZE" "$SHOAL_ROOT" -Doptimization=0 "${sanitizer_options[@]}" || return
    ninja -C "$SHOAL_BUILD_SANITIZE" -j "$jobs" "$@" && sync -f "$SHOAL_BUILD_SANITIZE"
}

# build_fuzz TARGET...: builds with clang, the sanitizers and the coverage counters of libFuzzer.
build_fuzz() {
    [[ -f $SHOAL_BUILD_FUZZ/build.ninja ]] || CC=clang-$CLANG_VERSION meson setup "$SHOAL_BUILD_FUZZ" "$SHOAL_ROOT" -Dfuzz=true \
        -Doptimization=1 "${sanitizer_options[@]}" || return
    ninja -C "$SHOAL_BUILD_FUZZ" -j "$jobs" "$@"
}

# meson_tests BUILD_DIRECTORY SUITE...: prints the names of the tests in these suites.
meson_tests() {
    meson introspect "$1" --tests |
        jq -r '.[] | select(any(.suite[]; ltrimstr("shoal:") | IN($ARGS.positional[]))).name' --args "${@:2}"
}

# first_level_tests SUITE...: prints the tests of the release build in these suites, except for the slow ones.
first_level_tests() {
    local slow=$SHOAL_ROOT/tests/unit/slow unknown
    unknown=$(grep -v '^#' "$slow" | grep -vxF -f <(meson_tests "$SHOAL_BUILD_RELEASE" "${first_level_suites[@]}" integration)) &&
        die "tests/unit/slow names tests that do not exist: $unknown"
    meson_tests "$SHOAL_BUILD_RELEASE" "$@" | grep -vxF -f "$slow"
}

# meson_run BUILD_DIRECTORY LOG_NAME ARGUMENT...: runs `meson test`, as root if that is of use, and adds its results. It
# uses two processes per CPU, because many tests mostly wait.
meson_run() {
    local build=$1 log=$1/meson-logs/$2-all output=$results_dir/meson repeat result count name
    local -a meson=(meson) options=(--no-rebuild --num-processes $((2 * jobs)) --setup all --logbase "$2")
    repeat="${SHOAL_TEST_SEED:+SHOAL_TEST_SEED=$SHOAL_TEST_SEED }${CK_EXCLUDE_TAGS:+CK_EXCLUDE_TAGS=$CK_EXCLUDE_TAGS }"
    repeat+="meson test -C ${build#"$SHOAL_ROOT"/} --setup all --verbose"
    if ((EUID != 0)) && can_create_containers; then meson=(as_root "$(command -v meson)") repeat="sudo $repeat"; fi
    rm -f -- "$log".*
    results_running "meson test" "$output"
    trap 'exit 130' INT # Meson handles Ctrl-C and exits normally, after which Bash would continue.
    "${meson[@]}" test -C "$build" "${options[@]}" "${@:3}" >"$output" || results_failed_here=1
    trap - INT
    results_idle
    { [[ -s $log.json ]] && python3 "$SHOAL_ROOT/tests/lib/meson-results.py" "$log.json" "$output"; } ||
        { cat -- "$output" && results_add failed 1 "meson test: nothing ran" && return 0; }
    while read -r result count name; do
        case $result in
        skipped) results_skip "$name" ;;
        passed) results_add passed "$count" "$name" ;;
        failed)
            results_add failed "$count" "$name" "$repeat $(printf %q "$name")"
            results_excerpt "$name" "$output.${name//\//-}"
            ;;
        esac
    done <"$output"
}

# sim_seeds FIRST COUNT COMMAND...: runs COUNT seeds of the simulator, divided among one process per CPU.
sim_seeds() {
    local -i first=$1 share=$(($2 / jobs)) rest=$(($2 % jobs)) index status=0
    local -a pids=()
    shift 2
    for ((index = 0; index < jobs; index++)); do
        "$@" --nodes "$sim_nodes" --duration "$sim_duration_s" --seeds $((share + (index < rest))) --first-seed "$first" --quiet --no-shrink &
        pids+=($!)
        first+=$((share + (index < rest)))
    done
    for index in "${!pids[@]}"; do
        wait "${pids[index]}" || status=1
    done
    return "$status"
}
