# shellcheck shell=bash
# The build from which the upgrade tests start. Source it after machines.sh.
#
# No earlier release is compatible (docs/adr/0304), so by default they upgrade from a copy of the build under test.
# SHOAL_BUILD_OLD names the release build directory of another compatible commit instead.

# mark_as_old BINARY: bytes after the end of an executable make it another build, with a shim of its own.
mark_as_old() { echo old >>"$1"; }

# old_binary: prints the path of the binary to upgrade from. Call it after machines_begin.
old_binary() {
    local source=${SHOAL_BUILD_OLD:+$SHOAL_BUILD_OLD/src/cmd/shoal}
    install -- "${source:-$SHOAL_BIN}" "$MACHINES_DIR/shoal-old"
    mark_as_old "$MACHINES_DIR/shoal-old"
    printf '%s' "$MACHINES_DIR/shoal-old"
}
