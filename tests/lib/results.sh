# shellcheck shell=bash
# Counts and prints test results. Source it after common.sh.
#
#   results_begin; results_run NAME COMMAND...; results_end
#
# results_end prints "N passed, N failed", with ", N skipped" if tests were left out, and returns 1 if a test failed.
# Before that line, it prints an excerpt of each failure and the command that repeats it, because a CI service may keep
# only the end of the output. A script that another script runs adds its results to the file that SHOAL_RESULTS names,
# and only the outermost script prints the totals.
#
# The command that repeats a failure is the last line "repeat: COMMAND" of the test's output, or the simulator's
# "replay:". Otherwise it is $results_repeat, which is the command of the current script unless the caller sets it.

RESULTS_EXCERPT_LINES=36 # For all failures together.
RESULTS_PROGRESS_S=${SHOAL_PROGRESS_S:-20}

results_repeat=${SUDO_USER:+sudo }$(realpath -s --relative-base="$SHOAL_ROOT" -- "$0")
(($# == 0)) || results_repeat+=$(printf ' %q' "$@")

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

# results_show_progress: prints what is running every RESULTS_PROGRESS_S seconds, until results_end or until the script
# exits. The reporter is not a job of the script, so `wait` ignores it.
results_show_progress() {
    [[ -z $results_outer ]] || (_results_report_progress &)
}

_results_report_progress() {
    local -i start_s=$SECONDS shown_s=$SECONDS
    local file name log running
    set +e
    while sleep 0.5 && kill -0 $$ && [[ -e $SHOAL_RESULTS ]]; do
        ((SECONDS - shown_s >= RESULTS_PROGRESS_S)) || continue
        shown_s=$SECONDS running=''
        for file in "$SHOAL_RESULTS".running.*; do
            IFS=$'\t' read -r name log <"$file" || continue
            running+="; $name$(tail -n 1 -- "$log" | tr -cd '[:print:]' | sed -E 's/ +/ /g; s/^ ?(.{1,60}).*/ (\1)/')"
        done
        printf '%s... %d min %d s%s%s\n' "$tone_dim" $(((SECONDS - start_s) / 60)) $(((SECONDS - start_s) % 60)) "$running" "$tone_off"
    done 2>/dev/null
}

# results_running NAME LOG: names the work of this process in the progress reports, with the last line of LOG, until
# results_idle.
results_running() { printf '%s\t%s\n' "$1" "$2" >"$SHOAL_RESULTS.running.$BASHPID"; }
results_idle() { rm -f -- "$SHOAL_RESULTS.running.$BASHPID"; }

# results_add passed|failed COUNT NAME [REPEAT_COMMAND]
results_add() {
    printf '%s %s %s\t%s\n' "$1" "$2" "$3" "${4:-$results_repeat}" >>"$SHOAL_RESULTS"
    [[ $1 == passed ]] || results_failed_here=1
}

# results_skip NAME: names a test that this host cannot run. With SHOAL_TEST_STRICT set, that is a failure.
results_skip() {
    if [[ -n ${SHOAL_TEST_STRICT:-} ]]; then
        results_add failed 1 "$1 (left out)" "SHOAL_TEST_STRICT=1 $results_repeat"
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
    results_running "$name" "$log"
    set +e
    (
        set -e
        "$@"
    ) >"$log" 2>&1
    status=$?
    set -e
    results_idle
    if ((status == 0)); then
        results_add passed 1 "$name"
        printf '%sok%s %s (%s s)\n' "$tone_good" "$tone_off" "$name" "$(elapsed "$start_us")"
        grep '^figures: ' -- "$log" || true
    else
        results_add failed 1 "$name" "$(results_repeat_of "$log" | tail -n 1)"
        results_excerpt "$name ($(elapsed "$start_us") s, exit $status)" "$log"
        # A single write keeps the report together when tests run in parallel.
        cat <<<"${tone_bad}not ok$tone_off $name ($(elapsed "$start_us") s, exit $status)
$(tail -n "${SHOAL_LOG_LINES:-60}" -- "$log" | sed 's/^/    /')"
    fi
    return 0
}

# results_repeat_of LOG: prints the commands with which LOG says that its failures can be repeated.
results_repeat_of() { sed -nE "s|^replay: shoal-sim|replay: $SHOAL_SIM|; s/^ *(repeat|replay): //p" -- "$1"; }

# results_excerpt TITLE LOG: keeps the lines around the first failure message, and the last lines, for results_end. The
# agents' logs, which a cluster case appends, are left out.
results_excerpt() {
    TITLE=$1 awk 'BEGIN { print "excerpt: " ENVIRON["TITLE"] }
        /^--- last lines of the agent/ { exit }
        { lines[++count] = substr($0, 1, 400) }
        !found && /^(FAILED|failed \(exit)/ { found = count }
        END {
            first = found ? found - 1 : count - 11
            for (i = first < 1 ? 1 : first; i <= count; i++) if (i < first + 8 || i > count - 4) print "    " lines[i]
        }' "$2" >"$SHOAL_RESULTS.excerpt.$(now_us).$BASHPID"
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

results_end() {
    local -i status=$results_failed_here
    if [[ -n $results_outer ]]; then
        if ((status != 0)) && ! grep -q '^failed' "$SHOAL_RESULTS"; then
            results_add failed 1 "a test script exited without reporting a result"
        fi
        sed -n 's/^skipped 1 /left out: /p' "$SHOAL_RESULTS"
        _results_print_excerpts
        awk '{ count[$1] += $2 }
            $1 == "failed" { sub(/^failed [0-9]+ /, "failed: "); sub(/\t/, "\n    repeat: "); print }
            END {
                printf "%d passed, %d failed%s\n", count["passed"], count["failed"], count["skipped"] ? ", " count["skipped"] " skipped" : ""
                exit count["failed"] > 0 || count["passed"] == 0
            }' "$SHOAL_RESULTS" || status=1
        unset SHOAL_RESULTS
    fi
    rm -rf -- "$results_dir"
    return "$status"
}
