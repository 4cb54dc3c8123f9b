# shellcheck shell=bash
# Provides GCC on a host whose own is too old. Source this file after common.sh and packages.sh.

# The compiler is from conda-forge, but uses the host's headers and libraries. Meson judges a compiler that is named in CC.
compiler_install() {
    local prefix=${SHOAL_COMPILER_DIR%/*} name cpu platform
    [[ -z ${CC:-} && $(cc -dumpversion 2>/dev/null | cut -d. -f1) -lt $GCC_VERSION ]] || return 0
    command -v micromamba >/dev/null ||
        die "Shoal needs GCC $GCC_VERSION: install it as cc, name it in CC, or install micromamba, which then fetches it"
    cpu=$(uname -m) platform=linux-${cpu/x86_64/64}
    say "installing GCC $GCC_VERSION from conda-forge"
    packages_conda "$prefix" "gcc_impl_$platform=$GCC_VERSION"
    # conda-forge's specs add a run-time search path to every link. The sanitizers need it to find their libraries, but a
    # static PIE that has one crashes before main().
    sed -i -E 's/%\{!static:(-rpath [^}]*)\}/%{!static:%{!static-pie:\1}}/' "$prefix"/lib/gcc/*/*/specs
    for name in cc gcc; do
        printf '#!/bin/sh\nexec %q --sysroot=/ "$@"\n' "$prefix/bin/$cpu-conda-linux-gnu-gcc" |
            install -D /dev/stdin "$SHOAL_COMPILER_DIR/$name"
    done
    ln -sf -- "$prefix/bin/$cpu-conda-linux-gnu-gcov" "$SHOAL_COMPILER_DIR/gcov"
    say "The scripts now use it. To run Meson yourself, set CC=$SHOAL_COMPILER_DIR/cc"
}
