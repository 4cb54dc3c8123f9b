# shellcheck shell=bash
# shellcheck disable=SC2034 # The scripts that source this file use the tone_* variables.
# Paths, output helpers and the release build, shared by all scripts.
# Source this file after `set -euo pipefail`.

SHOAL_ROOT=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
_shoal_lib=$SHOAL_ROOT/scripts/lib
if ((EUID == 0)); then
    SHOAL_CACHE=${SHOAL_CACHE:-/var/cache/shoal-build}
elif [[ -w ${XDG_CACHE_HOME:-${HOME:-}} ]]; then
    SHOAL_CACHE=${SHOAL_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/shoal-build}
else
    SHOAL_CACHE=${SHOAL_CACHE:-$SHOAL_ROOT/.cache/shoal-build}
fi
SHOAL_BUILD_RELEASE=${SHOAL_BUILD_RELEASE:-$SHOAL_ROOT/build-release}
SHOAL_BUILD_SANITIZE=${SHOAL_BUILD_SANITIZE:-$SHOAL_ROOT/build-sanitize}
# The binary under test. Override it to test a sanitizer build or a downloaded release.
SHOAL_BIN=${SHOAL_BIN:-$SHOAL_BUILD_RELEASE/src/cmd/shoal}
SHOAL_SIM=${SHOAL_SIM:-$SHOAL_BUILD_RELEASE/tests/sim/shoal-sim}
GCC_VERSION=16
CLANG_VERSION=22 # Of the second compiler, and of clang-format.
# If the host's compiler is too old, scripts/deps installs one here.
SHOAL_COMPILER_DIR=$SHOAL_CACHE/gcc-$GCC_VERSION/wrappers
[[ :$PATH: == *:$SHOAL_COMPILER_DIR:* ]] || PATH=$SHOAL_COMPILER_DIR:$PATH
{ export LC_ALL=C.UTF-8; } 2>/dev/null # The virtual machine of the demo has no locales.
[[ :$PATH: == *:/usr/sbin:* ]] || PATH+=:/usr/sbin # Debian omits it for ordinary users.

if [[ -t 1 && -z ${NO_COLOR:-} ]]; then
    tone_bold=$'\e[1m' tone_dim=$'\e[2m' tone_good=$'\e[32m' tone_bad=$'\e[31m' tone_off=$'\e[0m'
else
    tone_bold='' tone_dim='' tone_good='' tone_bad='' tone_off=''
fi

# say prints a line, step prints a heading, warn prints to stderr, and die prints an error and exits.
say() { printf '%s\n' "$*"; }
step() { printf '%s==> %s%s\n' "$tone_bold" "$*" "$tone_off"; }
warn() { printf '%s\n' "$*" >&2; }
die() {
    printf '%s%s: %s%s\n' "$tone_bad" "${0##*/}" "$*" "$tone_off" >&2
    exit 1
}

need_root() {
    [[ $EUID -eq 0 ]] || die "must run as root to create namespaces, mounts and cgroups"
}

# as_root PROGRAM [ARGUMENT]...: runs it directly or through sudo, with the variables of Shoal, Check and the
# sanitizers. It asks for a password only on a terminal.
as_root() {
    local name
    local -a sudo=(sudo) variables=(PYTHONDONTWRITEBYTECODE=1)
    if ((EUID == 0)); then
        "$@"
        return
    fi
    [[ -t 0 || -t 2 ]] || sudo+=(-n)
    for name in "${!SHOAL_@}" "${!CK_@}" "${!ASAN_@}" "${!UBSAN_@}" "${!NO_COLOR@}"; do variables+=("$name=${!name:-}"); done
    mkdir -p "$SHOAL_CACHE/images" # If root created these directories, the user could not write to them.
    "${sudo[@]}" env "${variables[@]}" "$@"
}
can_be_root() { ((EUID == 0)) || { command -v sudo >/dev/null && as_root true; }; }

# can_create_containers: succeeds if as_root can create namespaces, mounts, devices and cgroups.
can_create_containers() {
    # shellcheck disable=SC2016
    can_be_root && as_root unshare --mount --net --pid --uts --ipc --cgroup --fork --mount-proc bash -ec '
        mount -t tmpfs probe /tmp
        mknod /tmp/null c 1 3
        echo 0 >/proc/sys/net/ipv4/ip_forward
        cd /sys/fs/cgroup
        [[ -e cgroup.procs ]] || cd memory
        [[ -e cgroup.procs ]]
        probe=shoal/probe-$SRANDOM
        flock . sh -ec "mkdir -p $probe; rmdir $probe; rmdir shoal || true" # machines.sh takes the same lock.
    ' 2>/dev/null
}

# host_architecture: prints the name that Debian and container images use, such as amd64.
host_architecture() { uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/'; }

# host_loader: prints the real path of the dynamic linker, which is in the directory of the host's libraries.
host_loader() { realpath -- "$(ldd "$BASH" | awk '$1 ~ /^\/.*\/ld/ { print $1 }')"; }

# now_us: prints the wall-clock time in microseconds.
# elapsed FROM_US [TO_US]: prints the difference in seconds, such as "1.23".
now_us() { printf '%s' "${EPOCHREALTIME/[.,]/}"; }
elapsed() {
    local -i us=$((${2:-$(now_us)} - $1))
    printf '%d.%02d' $((us / 1000000)) $((us % 1000000 / 10000))
}

# await SECONDS COMMAND...: repeats COMMAND until it succeeds, discarding its output. Returns 1 if an attempt that
# began after SECONDS fails. An earlier attempt proves nothing about the deadline, however late it ends.
await() {
    local await_pause_s
    local -i await_began_us=${EPOCHREALTIME/[.,]/} await_pause_ms=50
    local -i until_us=$((await_began_us + $1 * 1000000))
    shift
    while ! "$@" >/dev/null 2>&1; do
        ((await_began_us < until_us)) || return 1
        printf -v await_pause_s %d.%03d $((await_pause_ms / 1000)) $((await_pause_ms % 1000))
        sleep "$await_pause_s"
        # Polling is most of the CPU time of a test, so tests back off. Benchmarks keep the short pause.
        ((await_pause_ms >= ${AWAIT_PAUSE_MAX_MS:-50})) || await_pause_ms+=50
        await_began_us=${EPOCHREALTIME/[.,]/}
    done
}

# shuffle SEED: sorts lines by a hash, so that a seed gives the same order on every host, also to a subset of the lines.
shuffle() {
    python3 -c 'import hashlib, sys
sys.stdout.writelines(sorted(sys.stdin, key=lambda line: hashlib.sha256(f"{sys.argv[1]} {line}".encode()).digest()))' "$1"
}

# quietly LOGFILE COMMAND...: runs COMMAND with its output in LOGFILE, and shows the end of the log if it fails.
quietly() {
    local log=$1
    shift
    mkdir -p "$(dirname -- "$log")"
    [[ -w $log ]] || rm -f -- "$log" # It may be from a run under sudo.
    "$@" >"$log" 2>&1 && return 0
    local -i status=$?
    warn "failed (exit $status): $*"
    tail -n 60 -- "$log" >&2
    return "$status"
}

# _ninja_with_progress ARGUMENT...: runs ninja, and reports each tenth of a long build on descriptor 3.
_ninja_with_progress() {
    local line
    local -i shown=0 tenths start_s=$SECONDS
    NINJA_STATUS='[%f/%t] ' ninja "$@" | while IFS= read -r line; do
        say "$line"
        [[ $line =~ ^\[([0-9]+)/([0-9]{3,})\] ]] || continue
        tenths=$((10 * BASH_REMATCH[1] / BASH_REMATCH[2]))
        ((tenths == shown)) || say "    compiling: $((10 * tenths))% after $((SECONDS - start_s)) s" >&3
        shown=$tenths
    done
}

# build_release [SETUP_OPTION...]: incrementally builds the static release binary, $SHOAL_BUILD_RELEASE/src/cmd/shoal.
build_release() {
    # shellcheck source=/dev/null
    (source "$_shoal_lib/packages.sh" && source "$_shoal_lib/libraries.sh" && libraries_warn_if_stale)
    if [[ ! -f $SHOAL_BUILD_RELEASE/build.ninja ]]; then
        quietly "$SHOAL_BUILD_RELEASE/setup.log" meson setup "$SHOAL_BUILD_RELEASE" "$SHOAL_ROOT" \
            -Dstatic_exe=true --buildtype=release -Dstrip=true "$@"
    fi
    quietly "$SHOAL_BUILD_RELEASE/ninja.log" _ninja_with_progress -C "$SHOAL_BUILD_RELEASE" src/cmd/shoal 3>&2
}
