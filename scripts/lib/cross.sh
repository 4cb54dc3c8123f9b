# shellcheck shell=bash
# What ships, for another processor than this machine's: by Debian's cross compiler and Debian's libraries of that architecture,
# which are only unpacked. Sourced after common.sh and packages.sh.

# Debian's architectures that Shoal is built for, with the name that compilers and emulators have for them.
declare -A cross_cpus=([amd64]=x86_64 [arm64]=aarch64)

# release_folder ARCHITECTURE: where it is built.
release_folder() {
    printf '%s' "$SHOAL_BUILD_RELEASE"
    [[ $1 == "$(dpkg --print-architecture)" ]] || printf -- '-%s' "$1"
}

# build_release_for ARCHITECTURE: makes src/cmd/shoal in its release_folder.
build_release_for() {
    local folder
    folder=$(release_folder "$1")
    if [[ $folder == "$SHOAL_BUILD_RELEASE" ]]; then
        build_release
        return
    fi
    [[ -n ${cross_cpus[$1]:-} ]] || die "no such architecture: $1 (${!cross_cpus[*]})"
    _cross_prepare "$1"
    mkdir -p "$folder"
    _cross_file "$1" >"$folder/cross.ini"
    SHOAL_BUILD_RELEASE=$folder build_release --cross-file "$folder/cross.ini"
}

# release_sbom ARCHITECTURE: prints the software bill of materials of that build.
release_sbom() {
    local -a sysroot=()
    [[ $1 == "$(dpkg --print-architecture)" ]] || sysroot=("$(_cross_root "$1")")
    "$SHOAL_ROOT/scripts/sbom" "$(release_folder "$1")" "${sysroot[@]}"
}

# emulate ARCHITECTURE PROGRAM [ARGUMENT]...: runs a program that was built for it.
emulate() { "$(_cross_emulator "$1")" -L "$(_cross_root "$1")" "${@:2}"; }

_cross_root() { printf '%s/root-%s' "$SHOAL_CACHE" "$1"; }
_cross_emulator() { printf '%s/qemu-user/usr/bin/qemu-%s-static' "$SHOAL_CACHE" "${cross_cpus[$1]}"; }

# The libraries that scripts/deps names, unpacked again when that list changes. The emulator is not installed either: the kernel
# would run foreign programs by itself from then on.
_cross_prepare() {
    local root link target
    local -a names
    root=$(_cross_root "$1")
    [[ -x $(_cross_emulator "$1") ]] || packages_unpack "$SHOAL_CACHE/qemu-user" qemu-user-static
    mapfile -t names < <("$SHOAL_ROOT/scripts/deps" list | grep -E -- '^check$|-dev$')
    [[ $(cat -- "$root.names" 2>/dev/null) != "${names[*]}" ]] || ! compgen -G "$root/var/cache/apt/archives/*.deb" >/dev/null ||
        return 0
    say "unpacking the libraries for $1"
    rm -rf -- "$root" "$root.names"
    packages_unpack_for "$1" "$root" "${names[@]}"
    # Shared libraries that are named by an absolute link would be sought in this machine's own folders.
    find "$root" -type l -lname '/*' -printf '%p %l\n' | while read -r link target; do
        ln -sfnr -- "$root$target" "$link"
    done
    printf '%s\n' "${names[*]}" >"$root.names"
}

_cross_file() {
    local cpu=${cross_cpus[$1]} root
    root=$(_cross_root "$1")
    packages_install "gcc-${cpu//_/-}-linux-gnu" >&2
    cat <<MESON
[binaries]
c = ['$cpu-linux-gnu-gcc', '--sysroot=$root']
ar = '$cpu-linux-gnu-gcc-ar'
strip = '$cpu-linux-gnu-strip'
pkgconfig = 'pkg-config'
exe_wrapper = ['$(_cross_emulator "$1")', '-L', '$root']

[properties]
sys_root = '$root'
pkg_config_libdir = ['$root/usr/lib/$cpu-linux-gnu/pkgconfig', '$root/usr/share/pkgconfig']

[host_machine]
system = 'linux'
cpu_family = '$cpu'
cpu = '$cpu'
endian = 'little'
MESON
}
