# shellcheck shell=bash
# Counts and prints test results. Source it after common.sh.
#
#   results_begin; results_run NAME COMMAND...; results_end
#
# results_end prints "N passed, N failed", with ", N skipped" if tests were left out, and
# returns 1 if a test failed. A script that another script runs adds its
# results to the file that SHOAL_RESULTS names, and only the outermost script prints the totals. It first repeats an
# excerpt of each failure, because a CI service may keep only the end of the output.

RESULTS_EXCERPT_LINES=36 # For all failures together.

results_begin() {
    results_outer=''
    results_dir=$(mktemp -d)
    results_failed_here=0
    if [[ -z ${SHOAL_RESULTS:-} ]]; then
        results_outer=yes
        export SHOAL_RESULTS=$results_dir/results
        : >"$SHOAL_RESULTS"
    fi
}

# results_add passed|failed COUNT NAME
results_add() {
    printf '%s %s %s\n' "$1" "$2" "$3" >>"$SHOAL_RESULTS"
    [[ $1 == passed ]] || results_failed_here=1
}

# results_skip NAME: names a test that this host cannot run. With SHOAL_TEST_STRICT set, that is a failure.
results_skip() {
    if [[ -n ${SHOAL_TEST_STRICT:-} ]]; then
        results_add failed 1 "$1 (left out)"
    else
        printf 'skipped 1 %s\n' "$1" >>"$SHOAL_RESULTS"
    fi
}

# results_run NAME COMMAND...: runs one test. COMMAND may be a function, which stops at its first failing command.
# Prints the end of the output if the test fails, and its results_figures lines if it passes.
results_run() {
    local name=$1 log=$results_dir/log.$BASHPID
    local -i start_us status
    shift
    start_us=$(now_us)
    set +e
    (
        set -e
        "$@"
    ) >"$log" 2>&1
    status=$?
    set -e
    if ((status == 0)); then
        results_add passed 1 "$name"
        printf '%sok%s %s (%s s)\n' "$tone_good" "$tone_off" "$name" "$(elapsed "$start_us")"
        grep '^figures: ' -- "$log" || true
    else
        results_add failed 1 "$name"
        _results_excerpt "$name ($(elapsed "$start_us") s, exit $status)" "$log" >"$SHOAL_RESULTS.excerpt.$(now_us).$BASHPID"
        # A single write keeps the report together when tests run in parallel.
        cat <<<"${tone_bad}not ok$tone_off $name ($(elapsed "$start_us") s, exit $status)
$(tail -n "${SHOAL_LOG_LINES:-60}" -- "$log" | sed 's/^/    /')"
    fi
    return 0
}

# _results_excerpt TITLE LOG: prints the lines around the first failure message, and the last lines. The agents' logs,
# which a cluster case appends, are left out.
_results_excerpt() {
    printf 'excerpt: %s\n' "$1"
    awk '/^--- last lines of the agent/ { exit }
        { lines[++count] = substr($0, 1, 400) }
        !found && /^(FAILED|failed \(exit)/ { found = count }
        END {
            first = found ? found - 1 : count - 11
            for (i = first < 1 ? 1 : first; i <= count; i++) if (i < first + 8 || i > count - 4) print "    " lines[i]
        }' "$2"
}

# Gives each of the first failures an equal share of the lines. A long excerpt loses its middle.
_results_print_excerpts() {
    local -a files=("$SHOAL_RESULTS".excerpt.*)
    local file
    [[ -e ${files[0]} ]] || return 0
    files=("${files[@]:0:RESULTS_EXCERPT_LINES / 6}")
    for file in "${files[@]}"; do
        awk -v share=$((RESULTS_EXCERPT_LINES / ${#files[@]})) '{ lines[NR] = $0 }
            END { for (i = 1; i <= NR; i++) if (i <= share - 2 || i > NR - 2) print lines[i] }' "$file"
    done
}

# results_spawn COMMAND...: runs a function or script that reports results in the background. Sets $!.
results_spawn() {
    (
        results_failed_here=0
        "$@"
        exit "$results_failed_here"
    ) &
}

# results_wait PID...: waits for commands that results_spawn started. results_end fails if one of them failed or died.
results_wait() {
    local pid
    for pid in "$@"; do wait "$pid" || results_failed_here=1; done
}

# results_figures TEXT...: reports a measurement in one line.
results_figures() { printf 'figures: %s\n' "$*"; }

# results_meson BUILD_DIRECTORY LOG_NAME: adds the results that `meson test` wrote to meson-logs/LOG_NAME.json.
results_meson() {
    local result count name
    python3 "$SHOAL_ROOT/tests/lib/meson-results.py" "$1/meson-logs/$2.json" "$results_dir/$2" ||
        { results_add failed 1 "meson test: nothing ran" && return 0; }
    while read -r result count name; do
        if [[ $result == skipped ]]; then results_skip "$name"; else results_add "$result" "$count" "$name"; fi
    done <"$results_dir/$2"
}

results_end() {
    local -i status=$results_failed_here
    if [[ -n $results_outer ]]; then
        if ((status != 0)) && ! grep -q '^failed' "$SHOAL_RESULTS"; then
            results_add failed 1 "a test script exited without reporting a result"
        fi
        sed -n 's/^skipped 1 /left out: /p' "$SHOAL_RESULTS"
        _results_print_excerpts
        awk '{ count[$1] += $2 } $1 == "failed" { print "failed: " substr($0, length($1 $2) + 3) }
            END {
                printf "%d passed, %d failed%s\n", count["passed"], count["failed"], count["skipped"] ? ", " count["skipped"] " skipped" : ""
                exit count["failed"] > 0 || count["passed"] == 0
            }' "$SHOAL_RESULTS" || status=1
        unset SHOAL_RESULTS
    fi
    rm -rf -- "$results_dir"
    return "$status"
}
