# shellcheck shell=bash
# Cross-compiles the client for macOS with zig, which has the headers of macOS and a linker for it. The libraries are
# compiled from Debian's source packages, and again whenever Debian updates them.
# Source this file after common.sh and packages.sh.

declare -A macos_cpus=([amd64]=x86_64 [arm64]=aarch64)
macos_version_min=13.0
macos_sources=$SHOAL_CACHE/macos-sources
macos_zig=$SHOAL_CACHE/zig/bin/zig
# The source packages. Each has a function _macos_build_NAME, which runs in a copy of the package.
macos_packages=(openssl jansson libyaml libsodium libuv1 libarchive zlib)

# macos_dir ARCHITECTURE: prints the build directory.
macos_dir() { printf '%s-darwin-%s' "$SHOAL_BUILD_RELEASE" "$1"; }

# build_macos_client ARCHITECTURE [SETUP_OPTION]...: builds src/cmd/shoal in that architecture's macos_dir.
build_macos_client() {
    local dir
    dir=$(macos_dir "$1")
    build_macos_libraries "$1"
    mkdir -p "$dir"
    _macos_compiler "$1" >"$dir/cc" && chmod +x "$dir/cc"
    _macos_cross_file "$1" >"$dir/cross.ini"
    # Meson does not notice that a library has changed.
    [[ ! $(_macos_root "$1")/lib -nt $dir/src/cmd/shoal ]] || rm -f -- "$dir/src/cmd/shoal"
    SHOAL_BUILD_RELEASE=$dir build_release -Dclient_only=true --cross-file "$dir/cross.ini" "${@:2}"
}

# macos_licenses ARCHITECTURE: prints the license texts of the packages in that build.
macos_licenses() { "$SHOAL_ROOT/scripts/release/sbom" --licenses "$(macos_dir "$1")/src/cmd/shoal" "$(_macos_root "$1")"; }

# build_macos_libraries ARCHITECTURE
build_macos_libraries() {
    local package root work
    local -a cc
    [[ -n ${macos_cpus[$1]:-} ]] || die "unknown architecture: $1 (supported: ${!macos_cpus[*]})"
    packages_install make perl
    packages_conda "$SHOAL_CACHE/zig" zig=0.15
    root=$(_macos_root "$1") work=$root/work
    cc=("$macos_zig" cc -target "${macos_cpus[$1]}-macos.$macos_version_min")
    mkdir -p "$root"/{include,lib/pkgconfig,versions}
    # These headers contain all of their code.
    install -D -p -m 644 -t "$root/include" /usr/include/xxhash.h
    install -D -p -m 644 -t "$root/include/bsd/sys" "$(dpkg -L libbsd-dev | grep '/bsd/sys$')"/{cdefs,queue,tree}.h
    for package in "${macos_packages[@]}"; do
        packages_source "$macos_sources/$package" "$package"
        install -D -p -m 644 -t "$root/usr/share/doc/$package" "$macos_sources/$package/debian/copyright"
        ! cmp -s -- "$root/versions/$package" "$macos_sources/$package/debian/changelog" || continue
        say "compiling $package for macOS on $1"
        rm -rf -- "$work-$package"
        cp -a -- "$macos_sources/$package" "$work-$package"
        (cd "$work-$package" && quietly "$root/$package.log" "_macos_build_$package" "$1")
        rm -rf -- "$work-$package"
        cp -- "$macos_sources/$package/debian/changelog" "$root/versions/$package"
    done
}

_macos_root() { printf '%s/root-darwin-%s' "$SHOAL_CACHE" "$1"; }

# _macos_describe NAME LIBRARY: writes the file for pkg-config.
_macos_describe() {
    printf 'Name: %s\nDescription: %s\nVersion: %s\nCflags: -I%s\nLibs: %s\n' "$1" "$1" "$(_macos_version)" \
        "$root/include" "$root/lib/lib$2.a" >"$root/lib/pkgconfig/$1.pc"
}
_macos_version() { dpkg-parsechangelog -S Version | sed 's/^.*://; s/-.*//'; }

# _macos_library NAME LIBRARY FLAGS FILE...: compiles a library without its configure script, which takes longer than
# the compilation and cannot run its probes anyway.
_macos_library() {
    local -a flags
    read -ra flags <<<"${3//$'\n'/ }"
    printf '%s\n' "${@:4}" | xargs -P "$(nproc)" -I{} "${cc[@]}" -O2 -g0 -w "${flags[@]}" -c {} -o {}.o &&
        rm -f -- "$root/lib/lib$2.a" &&
        printf '%s.o\n' "${@:4}" | xargs "$macos_zig" ar qcsD --format=darwin "$root/lib/lib$2.a" &&
        _macos_describe "$1" "$2"
}
_macos_have() { printf -- '-DHAVE_%s=1 ' "$@"; }

# Leaves out everything that a TLS client and the verification of tokens do not need.
_macos_build_openssl() {
    # zig lacks the two headers that declare CCRandomGenerateBytes().
    mkdir include/CommonCrypto
    echo 'enum { kCCSuccess };' >include/CommonCrypto/CommonCryptoError.h
    printf '#include <stddef.h>\nint CCRandomGenerateBytes(void *bytes, size_t count);\n' >include/CommonCrypto/CommonRandom.h
    CC="${cc[*]}" AR="$macos_zig ar" RANLIB="$macos_zig ranlib" CFLAGS='-O1 -g0 -w' SOURCE_DATE_EPOCH=0 \
        perl Configure "darwin64-${1/amd64/x86_64}" --openssldir=/etc/ssl \
        no-{aria,async,autoload-config,bf,blake2,camellia,cast,cmac,cmp,cms,comp,ct,des,dgram,dh,dsa,dso,dtls,ec2m,engine} \
        no-{idea,legacy,makedepend,md4,mdc2,module,nextprotoneg,ocb,ocsp,psk,rc2,rc4,rfc3779,rmd160,scrypt,seed,shared} \
        no-{siphash,siv,sm2,sm3,sm4,srp,srtp,ssl-trace,tests,ts,ui-console,whirlpool} &&
        make -s build_generated && make -s -j "$(nproc)" libcrypto.a libssl.a &&
        cp -- libcrypto.a libssl.a "$root/lib" && install -D -m 644 -t "$root/include/openssl" include/openssl/*.h &&
        _macos_describe libcrypto crypto && _macos_describe libssl ssl
}

_macos_build_jansson() {
    sed 's/@json_inline@/inline/; s/@json_have_[a-z_]*@/1/' src/jansson_config.h.in >src/jansson_config.h &&
        touch src/jansson_private_config.h && cp -- src/jansson.h src/jansson_config.h "$root/include" &&
        _macos_library jansson jansson "-Isrc -DUSE_URANDOM=1 $(_macos_have STDINT_H UNISTD_H FCNTL_H SCHED_H SYS_{STAT,TIME,TYPES}_H \
            OPEN CLOSE READ GETPID GETTIMEOFDAY SCHED_YIELD ATOMIC_BUILTINS)" src/*.c
}

_macos_build_libyaml() {
    local version major minor patch
    version=$(_macos_version)
    IFS=. read -r major minor patch <<<"$version"
    printf '#define YAML_VERSION_%s %s\n' MAJOR "$major" MINOR "$minor" PATCH "$patch" STRING "\"$version\"" >config.h &&
        cp -- include/yaml.h "$root/include" && _macos_library yaml-0.1 yaml "-I. -Iinclude $(_macos_have CONFIG_H)" src/*.c
}

_macos_build_libsodium() {
    local headers=src/libsodium/include
    local -a files
    mapfile -t files < <(find src/libsodium -name '*.c' | sort)
    cp -- builds/msvc/version.h "$headers/sodium" && cp -r -- "$headers"/sodium{,.h} "$root/include" &&
        _macos_library libsodium sodium "-I$headers/sodium -DCONFIGURED=1 -DNATIVE_LITTLE_ENDIAN=1 -fno-strict-aliasing -fwrapv
            $(_macos_have TI_MODE PTHREAD ATOMIC_OPS INLINE_ASM MEMSET_S SYS_{MMAN,RANDOM}_H MMAP MLOCK MPROTECT GETENTROPY)" "${files[@]}"
}

_macos_build_libuv1() {
    cp -r -- include/uv{,.h} "$root/include" &&
        _macos_library libuv-static uv '-Iinclude -Isrc -D_DARWIN_UNLIMITED_SELECT=1 -D_DARWIN_USE_64_BIT_INODE=1' src/*.c \
            src/unix/{async,bsd-ifaddrs,core,darwin,darwin-proctitle,dl,fs,fsevents,getaddrinfo,getnameinfo,kqueue,loop}.c \
            src/unix/{loop-watcher,pipe,poll,process,proctitle,random-{devurandom,getentropy},signal,stream,tcp,thread,tty,udp}.c
}

# Only the writer of the pax format.
_macos_build_libarchive() {
    printf '#define HAVE_%s 1\n' {ERRNO,FCNTL,INTTYPES,LANGINFO,LIMITS,LOCALE,STDARG,STDINT,STDLIB,STRING,TIME,UNISTD,WCHAR}_H \
        SYS_{STAT,TYPES,WAIT}_H DECL_{{,S}SIZE,{,U}INT{32,64,MAX}}_MAX DECL_INT{32,64,MAX}_MIN {,U}INTMAX_T WCHAR_T EFTYPE EILSEQ \
        NL_LANGINFO MBRTOWC WCRTOMB WCSCPY WCSLEN WMEM{CMP,CPY,MOVE} MEMMOVE STRCHR STRDUP STRRCHR ARC4RANDOM_BUF >config.h &&
        cp -- libarchive/archive{,_entry}.h "$root/include" &&
        _macos_library libarchive archive "-I. -Ilibarchive $(_macos_have CONFIG_H)" \
            libarchive/archive_{acl,check_magic,entry,entry_{sparse,xattr},options,random,string,string_sprintf,util,virtual,write}.c \
            libarchive/archive_write_set_{format,format_pax,format_ustar,options}.c
}

# Only uncompress(). Unless fdopen is a macro, zlib defines it away for the classic Mac OS.
_macos_build_zlib() {
    cp -- zlib.h zconf.h "$root/include" &&
        _macos_library zlib z "-Dfdopen=fdopen $(_macos_have UNISTD_H)" {adler32,crc32,inffast,inflate,inftrees,uncompr,zutil}.c
}

# Debian 12's Meson does not know zig's linker, so this wrapper responds to its probes as Apple's linker does.
_macos_compiler() {
    cat <<SCRIPT
#!/bin/sh
case \$1 in -Wl,--version | -Wl,-v) printf 'ld: unknown option:\\nPROJECT:ld64-0\\n' >&2 && exit 1 ;; esac
exec '$macos_zig' cc -target ${macos_cpus[$1]}-macos.$macos_version_min "\$@"
SCRIPT
}

_macos_cross_file() {
    local cpu=${macos_cpus[$1]} root
    root=$(_macos_root "$1")
    cat <<MESON
[binaries]
c = '$(macos_dir "$1")/cc'
ar = ['$macos_zig', 'ar']
pkgconfig = 'pkg-config'

[properties]
pkg_config_libdir = '$root/lib/pkgconfig'
changelogs = '$root/versions'

[built-in options]
c_args = ['-isystem', '$root/include']
c_link_args = ['-rtlib=none'] # macOS has the compiler's support functions.

[host_machine]
system = 'darwin'
cpu_family = '$cpu'
cpu = '$cpu'
endian = 'little'
MESON
}
