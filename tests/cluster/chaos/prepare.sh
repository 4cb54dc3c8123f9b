# shellcheck shell=bash
# Builds what the chaos test runs: Shoal with an adjustable clock, and an image with PostgreSQL.

# chaos_link BUILD_DIRECTORY OUTPUT: links the objects of a release build again, with an adjustable wall clock.
chaos_link() {
    local command extra
    [[ -x $1/src/cmd/shoal ]] || die "$1 is not a finished release build"
    command=$(ninja -C "$1" -t commands -s src/cmd/shoal | tail -n 1)
    printf -v extra -- '-o %q %q -Wl,--wrap=clock_gettime,--wrap=time' "$2" "$SHOAL_ROOT/tests/cluster/chaos/clock.c"
    mkdir -p "${2%/*}"
    (cd "$1" && quietly "$SHOAL_CACHE/chaos-link.log" eval "${command/-o src\/cmd\/shoal/"$extra"}")
}

# chaos_image_root DEBIAN ROOT: the files of the image, from the unpacked package and the host's libraries.
chaos_image_root() {
    local debian=$1 root=$2 file
    mkdir -p "$root"/{bin,etc,tmp,usr/lib/postgresql/15/{bin,lib},usr/share/postgresql}
    cp -- "$debian"/usr/lib/postgresql/15/bin/{postgres,initdb} "$root/usr/lib/postgresql/15/bin/"
    cp -- "$debian"/usr/lib/postgresql/15/lib/{plpgsql,dict_snowball}.so "$root/usr/lib/postgresql/15/lib/"
    cp -a -- "$debian/usr/share/postgresql/15" "$root/usr/share/postgresql/"
    ! ldd "$root"/usr/lib/postgresql/15/bin/* | grep 'not found' || die "PostgreSQL needs these libraries: run scripts/deps release"
    for file in $(ldd "$root"/usr/lib/postgresql/15/bin/* | grep -oP '\s\K/\S+' | sort -u); do
        install -D -- "$file" "$root$file"
        # The image has no ld.so.conf, through which the host may find a library, such as that of a newer GCC.
        [[ $file =~ ^(/usr)?/lib ]] || ln -s -- "$file" "$root/usr/lib/"
    done
    install /bin/busybox "$root/bin/busybox"
    for file in sh cat mkdir mv rm; do ln -s busybox "$root/bin/$file"; done
    install "$SHOAL_ROOT/tests/cluster/chaos/start-postgres" "$root/bin/start-postgres"
    printf 'postgres:x:999:999::/tmp:/bin/sh\n' >"$root/etc/passwd"
    printf 'postgres:x:999:\n' >"$root/etc/group"
}

# chaos_build_image: prints the path of an archive of shoal.example/postgres:15. The package is unpacked and not
# installed, because installing it would start a server on the host.
chaos_build_image() {
    local work archive
    archive=$SHOAL_CACHE/images/postgres-$(cat -- "$SHOAL_ROOT"/tests/cluster/chaos/{prepare.sh,start-postgres} | sha256sum | cut -c1-12).tar
    if [[ ! -f $archive ]]; then
        work=$(mktemp -d)
        {
            packages_unpack "$work/debian" postgresql-15
            chaos_image_root "$work/debian" "$work/root"
            umoci init --layout "$work/layout"
            umoci new --image "$work/layout:15"
            umoci insert --image "$work/layout:15" "$work/root" /
            umoci config --image "$work/layout:15" --os linux --architecture "$(dpkg --print-architecture)" \
                --config.user 999:999 --config.cmd /bin/start-postgres --config.stopsignal SIGINT \
                --config.env PATH=/bin:/usr/lib/postgresql/15/bin
            skopeo --insecure-policy copy --quiet "oci:$work/layout:15" "docker-archive:$work/image.tar:shoal.example/postgres:15"
            install -D -m 644 -- "$work/image.tar" "$archive"
        } >&2
        rm -rf -- "$work"
    fi
    printf '%s' "$archive"
}
