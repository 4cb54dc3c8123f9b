# shellcheck shell=bash
# Keeps the record of the release tests, a table with the last run of each part. Source it after common.sh.
#
# The table and the logs of the parts are in RECORD_DIR. tests/release/README.md describes the columns, and parts.py reads
# the table.

RECORD_DIR=${SHOAL_RECORD_DIR:-$SHOAL_BUILD_RELEASE/release-tests}
RECORD=$RECORD_DIR/results.tsv

_record_git() { git -c safe.directory='*' -C "$SHOAL_ROOT" "$@"; }

# record_commit: prints the commit under test.
record_commit() {
    printf %.8s "$(_record_git rev-parse HEAD)"
    [[ -z $(_record_git status --porcelain) ]] || printf '+'
}

# record_seed: prints a number that depends only on the commit, so that seeds vary but a failure can be reproduced.
record_seed() { printf '%d' "0x$(_record_git rev-parse HEAD | cut -c 1-7)"; }

# record_run PART COMMIT INPUTS LOG COMMAND...: runs COMMAND with its output in LOG, and sets record_result. The row is
# written first, so a run that is killed stays in the record as `interrupted`.
record_run() {
    local part=$1 commit=$2 inputs=$3 log=$4 stopped=''
    local -i start_s=$SECONDS
    shift 4
    record_put "$part" "$commit" - interrupted - "$inputs"
    trap 'stopped=yes' INT TERM HUP
    record_result=passed
    "$@" >"$log" 2>&1 </dev/null || record_result=failed
    trap - INT TERM HUP
    [[ -z $stopped ]] || record_result=interrupted
    record_put "$part" "$commit" $((SECONDS - start_s)) "$record_result" "$(_record_detail "$log")" "$inputs"
}

# _record_detail LOG: prints the part's `record:` lines, its totals and, if it failed, its first failure message.
_record_detail() {
    {
        sed -nE 's/^record: //p; $ { /^[0-9]+ passed, [0-9]+ failed(, [0-9]+ skipped)?$/p }' -- "$1"
        [[ $record_result != failed ]] || grep -aE -m 1 '^ *(FAILED|failed: |replay: )' -- "$1" || tail -n 1 -- "$1"
    } | awk -v root="$SHOAL_ROOT/" 'NF && !seen[$0]++ {
            while (at = index($0, root)) $0 = substr($0, 1, at - 1) substr($0, at + length(root))
            $1 = $1
            printf "%s%s", count++ ? "; " : "", substr($0, 1, 200)
        } END { if (!count) printf "-" }'
}

# record_put PART COMMIT DURATION_S RESULT DETAIL INPUTS: replaces or adds the part's row. The lock allows concurrent runs.
record_put() {
    local lock
    exec {lock}<"$RECORD_DIR"
    flock "$lock"
    [[ -s $RECORD ]] || printf 'part\tcommit\tdate\tduration_s\tresult\tdetail\tinputs\n' >"$RECORD"
    ROW=$(printf '%s\t%s\t%s\t%s\t%s\t%s\t%s' "$1" "$2" "$(date -u +%FT%TZ)" "${@:3}") awk -F '\t' -v part="$1" '
        $1 != part { print } $1 == part && !found++ { print ENVIRON["ROW"] }
        END { if (!found) print ENVIRON["ROW"] }' "$RECORD" >"$RECORD.new"
    mv -- "$RECORD.new" "$RECORD"
    exec {lock}<&-
}
