# shellcheck shell=bash
# Keeps the record of scripts/nightly, a table with one row for every run of a part. Source it after common.sh.
#
# The columns are part, commit, date (UTC), duration_s, result and detail. The result is `passed`, `failed`,
# `interrupted` or `needs-release`. A commit ends in `+` if the checkout had other changes than to the record.

RECORD=${SHOAL_RECORD:-$SHOAL_ROOT/tests/release/results.tsv}
RECORD_NEEDS_RELEASE=77 # The exit status of a part that cannot run until there is a previous release.

_record_git() { git -c safe.directory='*' -C "$SHOAL_ROOT" "$@"; }
_record_sources=(-- . ':!tests/release/results.tsv')

# record_commit: prints the commit under test.
record_commit() {
    _record_git rev-parse --short=8 HEAD | tr -d '\n'
    [[ -z $(_record_git status --porcelain "${_record_sources[@]}") ]] || printf '+'
}

# record_run PART COMMIT LOG COMMAND...: runs COMMAND with its output in LOG, and sets record_result. The row is written
# first, so a run that is killed stays in the record as `interrupted`.
record_run() {
    local part=$1 commit=$2 log=$3 row stopped=''
    local -i start_s=$SECONDS status
    shift 3
    row=$(printf '%s\t%s\t%s' "$part" "$commit" "$(date -u +%FT%TZ)")
    [[ -s $RECORD ]] || printf 'part\tcommit\tdate\tduration_s\tresult\tdetail\n' >"$RECORD"
    _record_put "$row" - interrupted -
    trap 'stopped=yes' INT TERM HUP
    set +e
    (
        set -e
        "$@"
    ) >"$log" 2>&1 </dev/null
    status=$?
    set -e
    trap - INT TERM HUP
    case $status in
    0) record_result=passed ;;
    "$RECORD_NEEDS_RELEASE") record_result=needs-release ;;
    *) record_result=failed ;;
    esac
    [[ -z $stopped ]] || record_result=interrupted
    _record_put "$row" $((SECONDS - start_s)) "$record_result" "$(_record_detail "$log")"
}

# _record_detail LOG: prints the part's own summary, if it has one: its `record:` lines and its totals.
_record_detail() {
    local detail
    detail=$(sed -nE 's/^record: //p; $ { /^[0-9]+ passed, [0-9]+ failed$/p }' -- "$1" | tr '\t' ' ' | paste -sd ';')
    detail=${detail//;/; }
    printf '%s' "${detail:--}"
}

# _record_put ROW DURATION RESULT DETAIL: adds a row, or completes the unfinished one. The lock allows concurrent runs.
_record_put() {
    local lock
    exec {lock}<"${RECORD%/*}"
    flock "$lock"
    {
        grep -vxF -- "$1"$'\t-\tinterrupted\t-' "$RECORD"
        printf '%s\t%s\t%s\t%s\n' "$@"
    } >"$RECORD.new"
    mv -- "$RECORD.new" "$RECORD"
    exec {lock}<&-
}

# record_latest PART: prints the part's last row, or nothing if it never ran.
record_latest() {
    [[ ! -f $RECORD ]] || awk -F '\t' -v part="$1" '$1 == part { row = $0 } END { if (row) print row }' "$RECORD"
}

# record_is_done PART [SINCE]: succeeds if the part's last run passed or needs a release, and tested an unmodified
# commit. That commit must have the sources of the checkout or, if SINCE is given, be SINCE or a descendant of it.
record_is_done() {
    local commit result
    IFS=$'\t' read -r _ commit _ _ result _ < <(record_latest "$1") || return 1
    [[ $result =~ ^(passed|needs-release)$ && $commit != *+ ]] || return 1
    if [[ -n ${2:-} ]]; then
        _record_git merge-base --is-ancestor "$2" "$commit" 2>/dev/null
    else
        _record_git diff --quiet "$commit" "${_record_sources[@]}" 2>/dev/null
    fi
}
