# shellcheck shell=bash
# crun with Docker's defaults, to compare the runtime with. Sourced after machines.sh and packages.sh.

# crun_prepare: puts Docker's seccomp profile and crun-as-docker where the machines find them.
crun_prepare() {
    local profile=$SHOAL_CACHE/docker/usr/share/gocode/src/github.com/docker/docker/profiles/seccomp/default.json
    [[ -f $profile ]] || packages_unpack "$SHOAL_CACHE/docker" golang-github-docker-docker-dev
    mkdir -p "$MACHINES_DIR/shared/crun"
    cp -- "$profile" "$SHOAL_ROOT/tests/cluster/crun-as-docker" "$MACHINES_DIR/shared/crun/"
}

# crun_run ROOT CAPABILITIES PROGRAM [VARIABLE=VALUE]...: on m1. crun does not take hybrid control groups, so it sees the
# v1 ones alone.
crun_run() {
    local folder=$MACHINES_DIR/shared/crun
    # shellcheck disable=SC2016
    machine_exec m1 env "${@:4}" unshare --mount bash -c 'umount /sys/fs/cgroup/unified 2>/dev/null; exec "$@"' crun \
        "$folder/crun-as-docker" "$folder/default.json" "${@:1:3}" </dev/null
}
