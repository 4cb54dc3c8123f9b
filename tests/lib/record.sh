# shellcheck shell=bash
# Keeps the record of the release tests, a table with the last run of each part. Source it after common.sh.
#
# The columns are part, commit, date (UTC), duration_s, result and detail. The result is `passed`, `failed`,
# `interrupted` or `never-run`. A commit ends in `+` if the checkout had other changes than to the record.

RECORD=${SHOAL_RECORD:-$SHOAL_ROOT/tests/release/results.tsv}

_record_git() { git -c safe.directory='*' -C "$SHOAL_ROOT" "$@"; }
_record_sources=(-- . ':!tests/release/results.tsv')

# _record_tested COMMIT: prints the last commit up to COMMIT that changed more than the record. Committing results
# therefore changes neither the commit under test nor its seeds.
_record_tested() { _record_git rev-list -1 "$1" "${_record_sources[@]}"; }

# record_commit: prints the commit under test.
record_commit() {
    printf %.8s "$(_record_tested HEAD)"
    [[ -z $(_record_git status --porcelain "${_record_sources[@]}") ]] || printf '+'
}

# record_seed: prints a number that depends only on the commit, so that seeds vary but a failure can be reproduced.
record_seed() { printf '%d' "0x$(_record_tested HEAD | cut -c 1-7)"; }

# record_run PART COMMIT LOG COMMAND...: runs COMMAND with its output in LOG, and sets record_result. The row is written
# first, so a run that is killed stays in the record as `interrupted`.
record_run() {
    local part=$1 commit=$2 log=$3 row stopped=''
    local -i start_s=$SECONDS
    shift 3
    row=$(printf '%s\t%s\t%s' "$part" "$commit" "$(date -u +%FT%TZ)")
    _record_put "$row" - interrupted -
    trap 'stopped=yes' INT TERM HUP
    record_result=passed
    "$@" >"$log" 2>&1 </dev/null || record_result=failed
    trap - INT TERM HUP
    [[ -z $stopped ]] || record_result=interrupted
    _record_put "$row" $((SECONDS - start_s)) "$record_result" "$(_record_detail "$log")"
}

# _record_detail LOG: prints the part's `record:` lines, its totals and, if it failed, its first failure message.
_record_detail() {
    {
        sed -nE 's/^record: //p; $ { /^[0-9]+ passed, [0-9]+ failed$/p }' -- "$1"
        [[ $record_result != failed ]] || grep -aE -m 1 '^ *(FAILED|failed: |replay: )' -- "$1" || tail -n 1 -- "$1"
    } | awk -v root="$SHOAL_ROOT/" 'NF && !seen[$0]++ {
            while (at = index($0, root)) $0 = substr($0, 1, at - 1) substr($0, at + length(root))
            $1 = $1
            printf "%s%s", count++ ? "; " : "", substr($0, 1, 200)
        } END { if (!count) printf "-" }'
}

# _record_put ROW DURATION RESULT DETAIL: replaces the part's row, or adds one. The lock allows concurrent runs.
_record_put() {
    local lock
    exec {lock}<"${RECORD%/*}"
    flock "$lock"
    [[ -s $RECORD ]] || printf 'part\tcommit\tdate\tduration_s\tresult\tdetail\n' >"$RECORD"
    cp -p -- "$RECORD" "$RECORD.new" # Keeps the owner.
    ROW=$(printf '%s\t%s\t%s\t%s' "$@") awk -F '\t' -v part="${1%%$'\t'*}" '
        $1 != part { print } $1 == part && !found++ { print ENVIRON["ROW"] }
        END { if (!found) print ENVIRON["ROW"] }' "$RECORD" >"$RECORD.new"
    mv -- "$RECORD.new" "$RECORD"
    exec {lock}<&-
}

# record_row PART: prints the part's row, if it has one.
record_row() { [[ ! -f $RECORD ]] || awk -F '\t' -v part="$1" '$1 == part' "$RECORD"; }

# record_is_done PART [SINCE]: succeeds if the part's last run passed, and tested an unmodified commit. That commit must
# have the sources of the checkout or, if SINCE is given, be SINCE or a descendant of it.
record_is_done() {
    local commit result
    IFS=$'\t' read -r _ commit _ _ result _ < <(record_row "$1") || return 1
    [[ $result == passed && $commit != *+ ]] || return 1
    if [[ -n ${2:-} ]]; then
        _record_git merge-base --is-ancestor "$(_record_tested "$2")" "$commit" 2>/dev/null
    else
        _record_git diff --quiet "$commit" "${_record_sources[@]}" 2>/dev/null
    fi
}
