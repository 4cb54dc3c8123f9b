# shellcheck shell=bash
# Builds the previous release, from which the upgrade tests start. Source this file after common.sh.
#
# To upgrade from another commit, set SHOAL_BUILD_OLD to its finished release build directory.

previous_release=0.4.0 previous_release_commit=ffcfce5a389837a850061ff633447dec25dffa0f

# old_build: prints the build directory of the previous release. The first call compiles it into the cache.
old_build() (
    local tree=$SHOAL_CACHE/releases/$previous_release_commit
    if [[ -n ${SHOAL_BUILD_OLD:-} ]]; then
        printf '%s' "$SHOAL_BUILD_OLD"
        return
    fi
    mkdir -p "$SHOAL_CACHE/releases"
    exec {lock}>>"$tree.lock" # Parts of the release tests run side by side.
    flock "$lock"
    [[ -d $tree ]] || _unpack_previous_release "$tree" || return
    # The release knows its own build options, so its own script builds it, with the compiler that it was released with.
    # shellcheck disable=SC2016
    CC=/usr/bin/gcc SHOAL_BUILD_RELEASE=$tree/build bash -ec 'source "$0/scripts/lib/common.sh"; build_release' "$tree" >&2 || return
    printf '%s' "$tree/build"
)

_unpack_previous_release() {
    local -a git=(git -c safe.directory='*' -C "$SHOAL_ROOT")
    "${git[@]}" cat-file -e "$previous_release_commit^{commit}" 2>/dev/null ||
        die "this checkout lacks the commit of $previous_release: run 'git fetch --unshallow', or set SHOAL_BUILD_OLD"
    warn "building $previous_release, which takes a few minutes"
    rm -rf -- "$1.partial" && mkdir "$1.partial" &&
        "${git[@]}" archive "$previous_release_commit" | tar -x -C "$1.partial" &&
        mv -- "$1.partial" "$1"
}

# old_binary: prints the path of the previous release's binary.
old_binary() {
    local build
    build=$(old_build) || return
    printf '%s' "$build/src/cmd/shoal"
}
