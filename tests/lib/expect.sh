# shellcheck shell=bash
# Assertions. A failed assertion prints the expected and actual values and stops the test, which runs in a subshell
# under set -e.

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

# expect_equal WHAT EXPECTED ACTUAL
# expect_match WHAT REGEX ACTUAL
# expect_no_match WHAT REGEX ACTUAL
expect_equal() { [[ $2 == "$3" ]] || fail "$1: expected"$'\n'"$2"$'\n'"but it is"$'\n'"$3"; }
expect_match() { [[ $3 =~ $2 ]] || fail "$1: expected to match /$2/, but it is"$'\n'"$3"; }
expect_no_match() { [[ ! $3 =~ $2 ]] || fail "$1: expected not to match /$2/, but it is"$'\n'"$3"; }

# expect_figure WHAT VALUE TARGET UNIT: reports a measurement of time or memory, which fails only at twice its target.
expect_figure() { python3 -B "$SHOAL_ROOT/tests/lib/figures.py" "$@" || fail "$1: $2 $4, but the target is $3 $4"; }

# expect_fail STATUS COMMAND...: the command must exit with STATUS. Stores its stdout and stderr in $output.
output=''
expect_fail() {
    local -i wanted=$1 status=0
    shift
    output=$("$@" 2>&1) || status=$?
    ((status == wanted)) || fail "'$*' exits with $status, not $wanted, and says"$'\n'"$output"
}

# expect_soon SECONDS WHAT COMMAND...: retries the command, which must succeed within that time.
expect_soon() {
    local seconds=$1 what=$2
    shift 2
    await "$seconds" "$@" || fail "not within $seconds s: $what"
}

# expect_soon_equal SECONDS WHAT EXPECTED COMMAND...
# expect_soon_match SECONDS WHAT REGEX COMMAND...
# Retry the command until it prints that. Its exit status is ignored. A failure shows its last output.
expect_soon_equal() { _expect_soon_that expect_equal "$@"; }
expect_soon_match() { _expect_soon_that expect_match "$@"; }
_expect_soon_that() {
    local last_output=''
    await "$2" _output_passes "$1" "${@:4}" || "$1" "after $2 s, $3" "$4" "$last_output"
}
_output_passes() {
    last_output=$("${@:3}" </dev/null)
    ("$1" '' "$2" "$last_output")
}
