# shellcheck shell=bash
# Builds a Debian image from packages, and other images on top of it without network access. Source it after common.sh,
# machines.sh, packages.sh and expect.sh.

# debian_fetch EXAMPLE...: downloads and caches the base image's packages and those of the given directories in
# examples/. This is the only step that needs network access. Concurrent tests share the cache, so they take turns.
# shellcheck disable=SC2120 # Without an example, it fetches only the base image.
debian_fetch() (
    local debian=$SHOAL_CACHE/debian-12.tar example
    mkdir -p "$SHOAL_CACHE"
    exec {lock}>>"$SHOAL_CACHE/debian.lock"
    flock "$lock"
    if [[ ! -e $debian ]]; then
        packages_install mmdebstrap
        quietly "$SHOAL_CACHE/mmdebstrap.log" mmdebstrap --variant=minbase bookworm "$debian.new.tar"
        mv -- "$debian.new.tar" "$debian"
    fi
    for example in "$@"; do
        [[ -e $SHOAL_CACHE/$example ]] || quietly "$SHOAL_CACHE/apt.log" _debian_download "$example"
    done
)

# _debian_download EXAMPLE: downloads what each stage of its Dockerfile installs, with all dependencies.
_debian_download() {
    local new=$SHOAL_CACHE/$1.new
    local -a words
    while read -ra words; do
        mkdir -p "$new/${words[0]}/partial"
        apt-get -q -o Dir::State::status=/dev/null -o Dir::Cache::archives="$new/${words[0]}" -o Debug::NoLocking=1 \
            -o APT::Sandbox::User=root install -y --download-only --no-install-recommends "${words[@]:1}" </dev/null || return
        rm -r -- "$new/${words[0]}/partial"
    done < <(awk '/^FROM/ { stage = $4 } sub(/.*--no-install-recommends /, "") { sub(/ &&.*/, ""); print "./" stage, $0 }' \
        "$SHOAL_ROOT/examples/$1/Dockerfile")
    mv -- "$new" "$SHOAL_CACHE/$1"
}

# debian_image VIA: makes debian:12-slim available to all nodes.
debian_image() {
    local base=$MACHINES_DIR/shared/debian
    mkdir -p "$base"
    ln -- "$SHOAL_CACHE/debian-12.tar" "$base/debian.tar" 2>/dev/null || cp -- "$SHOAL_CACHE/debian-12.tar" "$base/debian.tar"
    printf 'FROM scratch\nADD debian.tar /\nCMD ["bash"]\n' >"$base/Dockerfile"
    image_build "$1" -t debian:12-slim "$base"
}

# debian_example NAME DIR: copies examples/NAME and its packages to DIR, and makes its Dockerfile install those.
debian_example() {
    mkdir -p "$2"
    cp -r -- "$SHOAL_ROOT/examples/$1/." "$2"
    rm -rf -- "$2/packages"
    cp -r -- "$SHOAL_CACHE/$1" "$2/packages"
    sed -Ei -e 's|^FROM [^ ]+( AS (.*))?|&\nCOPY packages/\2 /tmp/packages/|' -e 's|apt-get update && ||' \
        -e 's|(--no-install-recommends) .*|\1 /tmp/packages/*.deb \&\& rm -r /tmp/packages|' "$2/Dockerfile"
}

# image_build VIA ARGUMENT...: builds an image and stores the output in $said.
image_build() {
    machine_exec "$1" shoal image build "${@:2}" >"$MACHINES_DIR/said" 2>&1 || fail "$(tail -n 20 -- "$MACHINES_DIR/said")"
    # shellcheck disable=SC2034 # For the caller.
    said=$(<"$MACHINES_DIR/said")
}
