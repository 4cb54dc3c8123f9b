# shellcheck shell=bash
# Slow disks for a cluster (slow_flushes.c). Source it after scripts/lib/cluster.sh.

# Replaces SHOAL_BIN by a binary whose flushes can be delayed. Call it between machines_begin and machines_make.
link_slow_flushes() {
    local command extra
    command=$(ninja -C "$SHOAL_BUILD_RELEASE" -t commands -s src/cmd/shoal | tail -n 1)
    SHOAL_BIN=$MACHINES_DIR/shoal-slow
    printf -v extra -- '-o %q %q -Wl,--wrap=fsync,--wrap=fdatasync,--wrap=syncfs,--wrap=pwrite' \
        "$SHOAL_BIN" "$SHOAL_ROOT/tests/lib/slow_flushes.c"
    (cd "$SHOAL_BUILD_RELEASE" && quietly "$MACHINES_DIR/link.log" eval "${command/-o src\/cmd\/shoal/"$extra"}")
}

# set_flush_ms MILLISECONDS: adds that much to every flush on every node.
set_flush_ms() { for name in $(cluster_names); do echo "$1" >"$(machine_dir "$name")/disk/etc-shoal/flush-ms"; done; }
