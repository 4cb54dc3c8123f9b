# shellcheck shell=bash
# Runs Debian 13's Docker engine, with BuildKit, inside a test machine. Debian 12's predates heredocs. Source this file
# after common.sh, machines.sh and packages.sh.
#
# Usage:  docker_fetch; machines_begin NAME; machines_make 1; docker_start m1; docker_exec m1 docker version
#
# The engine's chroot shares the machine's /run, /tmp and $MACHINES_DIR/shared, so its socket is the machine's
# /run/docker.sock. It stops with the machine.

DOCKER_ROOT=$SHOAL_CACHE/debian13-docker
_docker_packages=docker.io,docker-cli,docker-buildx,iptables,xz-utils,zstd,ca-certificates,procps,iproute2
DOCKER_MOUNTED=/opt/docker # The chroot as a machine sees it.

# docker_fetch: creates the chroot unless it is cached. This is the only step that needs network access.
# Concurrent tests share the cache, so they take turns.
docker_fetch() (
    mkdir -p "$SHOAL_CACHE"
    exec {lock}>>"$DOCKER_ROOT.lock"
    flock "$lock"
    [[ $(cat -- "$DOCKER_ROOT.packages" 2>/dev/null) != "$_docker_packages" ]] || return 0
    packages_install mmdebstrap debian-archive-keyring
    rm -rf --one-file-system -- "$DOCKER_ROOT" "$DOCKER_ROOT.packages"
    quietly "$SHOAL_CACHE/mmdebstrap-debian13-docker.log" \
        mmdebstrap --variant=apt --include="$_docker_packages" trixie "$DOCKER_ROOT"
    printf '%s\n' "$_docker_packages" >"$DOCKER_ROOT.packages"
)

# docker_share MACHINE DIRECTORY TARGET: mounts a directory of the host at TARGET in a running machine. mount(2) cannot
# bind across mount namespaces, so this uses open_tree(2) and move_mount(2).
docker_share() {
    machine_exec "$1" mkdir -p "$3"
    python3 - "$(<"$(machine_dir "$1")/pid")" "$2" "$3" <<'PYTHON'
import ctypes, os, sys
AT_FDCWD, OPEN_TREE_CLONE, MOVE_MOUNT_F_EMPTY_PATH = -100, 1, 4
pid, source, target = sys.argv[1:]
libc = ctypes.CDLL(None, use_errno=True)
tree = libc.open_tree(AT_FDCWD, source.encode(), OPEN_TREE_CLONE)
if (tree < 0 or libc.setns(os.open(f'/proc/{pid}/ns/mnt', os.O_RDONLY), 0) < 0 or
        libc.move_mount(tree, b'', AT_FDCWD, target.encode(), MOVE_MOUNT_F_EMPTY_PATH) < 0):
    sys.exit(f'cannot mount {source}: {os.strerror(ctypes.get_errno())}')
PYTHON
}

# docker_start MACHINE [DOCKERD_OPTION...]: starts dockerd and waits until it responds. Its log is machine_log MACHINE
# dockerd.
docker_start() {
    local machine=$1 data=$MACHINES_DIR/shared/docker-$1
    shift
    mkdir -p "$data"
    docker_share "$machine" "$DOCKER_ROOT" "$DOCKER_MOUNTED-packages"
    machine_exec "$machine" bash -euc "$(declare -f _docker_mount); _docker_mount \"\$@\"" - "$DOCKER_MOUNTED" "$data"
    # In a plain chroot, `docker exec` would enter the machine's root instead of the container's.
    # shellcheck disable=SC2016 # The inner shell expands it.
    machine_spawn "$machine" dockerd unshare --mount sh -c 'cd "$0" && pivot_root . mnt && /mnt/usr/bin/umount -l /mnt && exec "$@"' \
        "$DOCKER_MOUNTED" dockerd --data-root "$data/data" --storage-driver overlay2 --exec-opt native.cgroupdriver=cgroupfs "$@"
    await 120 machine_exec "$machine" curl -sf --unix-socket /run/docker.sock http://docker/_ping || {
        tail -n 20 -- "$(machine_log "$machine" dockerd)" >&2
        die "dockerd did not start on $machine"
    }
}

# _docker_mount ROOT DATA: runs in the machine. An overlay keeps the cached chroot unchanged.
_docker_mount() {
    local directory
    mkdir -p "$1" "$2/upper" "$2/work"
    mount -t overlay -o "lowerdir=$1-packages,upperdir=$2/upper,workdir=$2/work" docker "$1"
    for directory in /dev /proc /sys /run /tmp "${2%/*}"; do
        mount --mkdir --rbind "$directory" "$1$directory"
    done
    cp /etc/hosts "$1/etc/hosts"
    rm -f "$1/etc/resolv.conf"
    [[ ! -e /etc/resolv.conf ]] || cp /etc/resolv.conf "$1/etc/"
    touch "$1/etc/resolv.conf"
}

# docker_exec MACHINE COMMAND...: runs a command, such as docker, in the engine's chroot.
docker_exec() { machine_exec "$1" chroot "$DOCKER_MOUNTED" "${@:2}"; }
