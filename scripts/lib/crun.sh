# shellcheck shell=bash
# Runs crun with Docker's defaults, for comparison with Shoal's runtime. Source after machines.sh and packages.sh.

# crun_prepare: copies Docker's seccomp profile and crun-as-docker to the machines' shared directory.
crun_prepare() {
    local profile=$SHOAL_CACHE/docker/usr/share/gocode/src/github.com/docker/docker/profiles/seccomp/default.json
    [[ -f $profile ]] || packages_unpack "$SHOAL_CACHE/docker" golang-github-docker-docker-dev
    mkdir -p "$MACHINES_DIR/shared/crun"
    cp -- "$profile" "$SHOAL_ROOT/tests/cluster/crun-as-docker" "$MACHINES_DIR/shared/crun/"
}

# crun_run ROOT CAPABILITIES PROGRAM [VARIABLE=VALUE]...: runs PROGRAM under crun on m1. crun does not support hybrid
# cgroups, so the v2 hierarchy is hidden from it.
crun_run() {
    local dir=$MACHINES_DIR/shared/crun
    # shellcheck disable=SC2016
    machine_exec m1 env "${@:4}" unshare --mount bash -c 'umount /sys/fs/cgroup/unified 2>/dev/null; exec "$@"' crun \
        "$dir/crun-as-docker" "$dir/default.json" "${@:1:3}" </dev/null
}
