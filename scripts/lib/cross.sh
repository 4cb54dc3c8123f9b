# shellcheck shell=bash
# Cross-compiles the release binary with conda-forge's cross compiler. The target's Debian libraries are unpacked, not installed.
# Source this file after common.sh and packages.sh.

# Maps each supported Debian architecture to the CPU name that compilers and emulators use.
declare -A cross_cpus=([amd64]=x86_64 [arm64]=aarch64)

# release_dir ARCHITECTURE: prints the build directory.
release_dir() {
    printf '%s' "$SHOAL_BUILD_RELEASE"
    [[ $1 == "$(dpkg --print-architecture)" ]] || printf -- '-%s' "$1"
}

# build_release_for ARCHITECTURE [SETUP_OPTION]...: builds src/cmd/shoal in that architecture's release_dir.
build_release_for() {
    local dir
    dir=$(release_dir "$1")
    if [[ $dir == "$SHOAL_BUILD_RELEASE" ]]; then
        build_release "${@:2}"
        return
    fi
    [[ -n ${cross_cpus[$1]:-} ]] || die "unknown architecture: $1 (supported: ${!cross_cpus[*]})"
    _cross_prepare "$1"
    mkdir -p "$dir"
    _cross_file "$1" >"$dir/cross.ini"
    SHOAL_BUILD_RELEASE=$dir build_release --cross-file "$dir/cross.ini" "${@:2}"
}

# release_licenses ARCHITECTURE: prints the license texts of the packages in that build.
release_licenses() {
    local -a sysroot=()
    [[ $1 == "$(dpkg --print-architecture)" ]] || sysroot=("$(_cross_root "$1")")
    "$SHOAL_ROOT/scripts/release/sbom" --licenses "$(release_dir "$1")/src/cmd/shoal" "${sysroot[@]}"
}

# emulate ARCHITECTURE PROGRAM [ARGUMENT]...: runs a cross-compiled program under QEMU.
emulate() { "$(_cross_emulator "$1")" -L "$(_cross_root "$1")" "${@:2}"; }

_cross_root() { printf '%s/root-%s' "$SHOAL_CACHE" "$1"; }
_cross_emulator() { printf '%s/qemu-user/usr/bin/qemu-%s-static' "$SHOAL_CACHE" "${cross_cpus[$1]}"; }

# Unpacks the current versions of the libraries that scripts/deps lists, from the host's release of Debian. The emulator
# is also only unpacked, because installing it would register it with binfmt_misc for the whole host.
_cross_prepare() {
    local root link target
    local -a names
    root=$(_cross_root "$1")
    [[ -x $(_cross_emulator "$1") ]] || packages_unpack "$SHOAL_CACHE/qemu-user" qemu-user-static
    mapfile -t names < <("$SHOAL_ROOT/scripts/deps" list | grep -E -- '^check$|-dev$')
    packages_unpack_for "$1" "$root" "${names[@]}"
    # Make absolute symlinks relative. Otherwise they would resolve to the host's libraries.
    find "$root" -type l -lname '/*' -printf '%p %l\n' | while read -r link target; do
        ln -sfnr -- "$root$target" "$link"
    done
}

_cross_file() {
    local cpu=${cross_cpus[$1]} root tools
    root=$(_cross_root "$1")
    tools=$SHOAL_CACHE/gcc-$1/bin/$cpu-conda-linux-gnu
    packages_conda "$SHOAL_CACHE/gcc-$1" "gcc_impl_linux-${cpu/x86_64/64}>=15" >&2
    # conda-forge's specs add a run-time search path to every link, and a static PIE that has one crashes before main().
    rm -f -- "$SHOAL_CACHE/gcc-$1"/lib/gcc/*/*/specs
    cat <<MESON
[binaries]
# Without these, the compiler prefers the C library of its own toolchain, which gets no security updates.
c = ['$tools-gcc', '--sysroot=$root', '-B$root/usr/lib/$cpu-linux-gnu', '-B$root/lib/$cpu-linux-gnu',
     '-idirafter', '$root/usr/include/$cpu-linux-gnu']
ar = '$tools-ar'
strip = '$tools-strip'
pkgconfig = 'pkg-config'
pkg-config = 'pkg-config'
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
