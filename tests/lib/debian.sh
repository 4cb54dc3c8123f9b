# shellcheck shell=bash
# Builds a Debian image from packages, and other images on top of it without network access. Source it after common.sh,
# machines.sh, packages.sh and expect.sh.

# debian_fetch EXAMPLE...: downloads and caches the base image's packages and those of the given directories in
# examples/. This is the only step that needs network access.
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

# debian_image VIA: makes debian:12-slim available to all nodes.
debian_image() {
    local base=$MACHINES_DIR/shared/debian
    mkdir -p "$base"
    ln -- "$SHOAL_CACHE/debian-12.tar" "$base/debian.tar" 2>/dev/null || cp -- "$SHOAL_CACHE/debian-12.tar" "$base/debian.tar"
    printf 'FROM scratch\nADD debian.tar /\nCMD ["bash"]\n' >"$base/Dockerfile"
    image_build "$1" -t debian:12-slim "$base"
}

# debian_example NAME DIR: copies examples/NAME and its packages to DIR.
debian_example() {
    mkdir -p "$2"
    cp -r -- "$SHOAL_ROOT/examples/$1/." "$2"
    rm -rf -- "$2/packages"
    cp -r -- "$SHOAL_CACHE/$1" "$2/packages"
}

# image_build VIA ARGUMENT...: builds an image and stores the output in $said.
image_build() {
    machine_exec "$1" shoal image build "${@:2}" >"$MACHINES_DIR/said" 2>&1 || fail "$(tail -n 20 -- "$MACHINES_DIR/said")"
    # shellcheck disable=SC2034 # For the caller.
    said=$(<"$MACHINES_DIR/said")
}
