# shellcheck shell=bash
# A Debian image made from packages, and images that are built on it without a network. Sourced after common.sh, machines.sh,
# packages.sh and expect.sh.

# debian_fetch EXAMPLE...: the parts that need a network, kept for the next night: the base, and the packages of each of these directories
# of examples/.
debian_fetch() {
    local debian=$SHOAL_CACHE/debian-12.tar example
    if [[ ! -e $debian ]]; then
        packages_install mmdebstrap
        quietly "$SHOAL_CACHE/mmdebstrap.log" mmdebstrap --variant=minbase bookworm "$debian.new.tar"
        mv -- "$debian.new.tar" "$debian"
    fi
    for example in "$@"; do
        [[ -e $SHOAL_CACHE/$example ]] || quietly "$SHOAL_CACHE/apt.log" "$SHOAL_ROOT/examples/$example/packages.sh" "$SHOAL_CACHE/$example"
    done
}

# debian_image VIA: debian:12-slim, for all nodes.
debian_image() {
    local base=$MACHINES_DIR/shared/debian
    mkdir -p "$base"
    ln -- "$SHOAL_CACHE/debian-12.tar" "$base/debian.tar" 2>/dev/null || cp -- "$SHOAL_CACHE/debian-12.tar" "$base/debian.tar"
    printf 'FROM scratch\nADD debian.tar /\nCMD ["bash"]\n' >"$base/Dockerfile"
    image_build "$1" -t debian:12-slim "$base"
}

# debian_example NAME DIR: a copy of examples/NAME with its packages.
debian_example() {
    mkdir -p "$2"
    cp -r -- "$SHOAL_ROOT/examples/$1/." "$2"
    rm -rf -- "$2/packages"
    cp -r -- "$SHOAL_CACHE/$1" "$2/packages"
}

# image_build VIA ARGUMENT...: what it says is left in $said.
image_build() {
    machine_exec "$1" shoal image build "${@:2}" >"$MACHINES_DIR/said" 2>&1 || fail "$(tail -n 20 -- "$MACHINES_DIR/said")"
    # shellcheck disable=SC2034 # For the caller.
    said=$(<"$MACHINES_DIR/said")
}
