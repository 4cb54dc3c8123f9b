# shellcheck shell=bash
# Compares two builds of the simulator. Source it after common.sh.

# same_traces COMMAND...: that simulator must produce the same traces as $SHOAL_SIM.
same_traces() {
    local options ours theirs
    for options in '--nodes 3 --seed 1' '--nodes 9 --seed 7 --duration 6 --no-api' '--nodes 3 --seed 4711 --replicas' \
        '--registers --histories 20'; do
        # shellcheck disable=SC2086 # The options are several words.
        ours=$(_trace_of "$SHOAL_SIM" $options) theirs=$(_trace_of "$@" $options)
        [[ -n $ours && $ours == "$theirs" ]] || die "$options: '$ours' from the release build, but '$theirs' from $*"
        say "$options: $ours"
    done
}
_trace_of() { "$@" | grep -oE 'trace [0-9a-f]{16}' | tail -n 1; }
