# shellcheck shell=bash
# Installs missing Debian packages, or unpacks packages into a directory without installing them.

_apt_get=(env DEBIAN_FRONTEND=noninteractive apt-get -q -y --no-install-recommends -o APT::Sandbox::User=root -o Dpkg::Use-Pty=0
    -o DPkg::Lock::Timeout=900)

has_apt() { command -v apt-get >/dev/null && command -v dpkg-query >/dev/null; }

packages_missing() {
    comm -23 <(printf '%s\n' "$@" | sort -u) \
        <({ dpkg-query -W -f '${Package} ${db:Status-Status}\n' "$@" 2>/dev/null || true; } | sed -n 's/ installed$//p' | sort -u)
}

# packages_offered NAME: succeeds if the package is installed, or if this user can install it.
packages_offered() {
    has_apt || return 1
    [[ -n $(packages_missing "$1") ]] || return 0
    can_be_root && _apt_need_lists && _apt_cache show "$1" &>/dev/null
}

# packages_install NAME...: installs the missing packages. Returns quickly if there are none. Without apt, it cannot
# know what is missing, so it lists the packages and succeeds.
packages_install() {
    local -a missing=()
    local name
    if ! has_apt; then
        for name in "$@"; do command -v "$name" >/dev/null || missing+=("$name"); done
        ((${#missing[@]} == 0)) ||
            warn "This system has no apt. If a step fails, install its equivalents of these Debian packages: ${missing[*]}"
        return 0
    fi
    mapfile -t missing < <(packages_missing "$@")
    ((${#missing[@]} > 0)) || return 0
    say "installing ${#missing[@]} packages: ${missing[*]}"
    can_be_root || die "cannot use sudo; run this as root: apt-get install --no-install-recommends ${missing[*]}"
    _apt_retry as_root "${_apt_get[@]}" install "${missing[@]}"
}

# packages_unpack DIR NAME...: downloads the packages and unpacks them into DIR, without running their scripts.
packages_unpack() {
    local dir=$1 debs
    local -a moved
    shift
    if ! has_apt; then
        _packages_copy_programs "$dir" "$@"
        return
    fi
    # In Debian 13, kubernetes-client and qemu-user-static have moved their programs to these dependencies.
    mapfile -t moved < <(_packages_dependencies "$@" | grep -xE 'kubectl|qemu-user')
    debs=$(mktemp -d)
    _apt_retry env --chdir "$debs" "${_apt_get[@]}" download "$@" "${moved[@]}" || return
    _packages_extract "$dir" "$debs"/*.deb
    rm -rf -- "$debs"
}

# packages_unpack_with_libraries DIR NAME...: also unpacks the libraries that they need and the host lacks.
packages_unpack_with_libraries() {
    local -a libraries
    _apt_need_lists
    mapfile -t libraries < <("${_apt_get[@]}" --simulate install "${@:2}" | awk '/^Inst lib[^ ]* \(/ { print $2 }')
    packages_unpack "$@" "${libraries[@]}"
}

# Without apt, the host's own program stands in for a package.
_packages_copy_programs() {
    local name program path
    for name in "${@:2}"; do
        program=${name/kubernetes-client/kubectl}
        path=$(type -P "$program") || die "this system has no apt: install $program, as in Debian's package $name"
        install -D -- "$path" "$1/usr/bin/$program"
    done
}

_packages_extract() {
    local deb
    mkdir -p "$1"
    for deb in "${@:2}"; do
        dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$1" || return
    done
}

# packages_link_usr DIR: links /bin and /lib into /usr, where the packages of Debian 13 have all their files.
packages_link_usr() {
    local name
    for name in bin sbin lib lib64; do
        [[ -e $1/$name || ! -d $1/usr/$name ]] || ln -s "usr/$name" "$1/$name"
    done
}

# packages_unpack_for ARCHITECTURE DIR NAME...: replaces DIR with the packages of that architecture and their
# dependencies, unless it has their current versions. The host's package lists are not changed. The .deb files stay in
# var/cache/apt/archives for scripts/release/sbom.
packages_unpack_for() {
    local dir=$2 state=$SHOAL_CACHE/apt-$1 archives=$2/var/cache/apt/archives wanted
    local -a apt=("${_apt_get[@]}" -o APT::Architecture="$1" -o APT::Architectures="$1" -o Debug::NoLocking=1
        -o Dir::State="$state" -o Dir::State::status=/dev/null -o Dir::Cache="$state")
    mkdir -p "$state"/{lists,archives}/partial
    quietly "$state/log" "${apt[@]}" update --error-on=any || return
    wanted=$("${apt[@]}" -q --print-uris install "${@:3}" | cut -d' ' -f2 | sort) || return
    [[ $(cat -- "$archives/unpacked" 2>/dev/null) != "$wanted" ]] || return 0
    rm -rf -- "$dir"
    mkdir -p "$archives/partial"
    quietly "$state/log" "${apt[@]}" -o Dir::Cache::archives="$archives" --download-only install "${@:3}" || return
    _packages_extract "$dir" "$archives"/*.deb || return
    packages_link_usr "$dir"
    say "$wanted" >"$archives/unpacked"
}

# packages_source DIR NAME: replaces DIR with a source package, with Debian's patches, unless it has the current
# version. The host's package lists are not changed.
packages_source() {
    local state=$SHOAL_CACHE/apt-sources version
    local -a options=(-o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts=/nonexistent
        -o Dir::State::Lists="$state/lists" -o Dir::Cache="$state/cache")
    packages_install dpkg-dev
    _apt_need_lists
    mkdir -p "$state/lists/partial" "$state/cache" "$(dirname -- "$1")"
    # shellcheck disable=SC2016 # apt expands these.
    apt-get indextargets --format 'deb-src $(REPO_URI) $(RELEASE) main' 'Origin: Debian' | awk '!seen[$0]++' >"$state/sources.list"
    quietly "$state/log" "${_apt_get[@]}" "${options[@]}" update --error-on=any || return
    version=$(apt-cache "${options[@]}" showsrc --only-source "$2" | sed -n 's/^Version: //p' | sort -V | tail -n 1)
    [[ ! -d $1 || $(dpkg-parsechangelog -l "$1/debian/changelog" -S Version) != "$version" ]] || return 0
    rm -rf -- "$1" "$state/download" && mkdir "$state/download"
    quietly "$state/log" env --chdir "$state/download" "${_apt_get[@]}" "${options[@]}" source --only-source "$2=$version" ||
        die "cannot download the current source of $2, $version"
    mv -- "$state"/download/*/ "$1"
}

# packages_conda DIR SPEC...: installs programs that Debian lacks from conda-forge into DIR/bin. Requires micromamba.
# Concurrent tests share these directories, so each waits until another has finished installing.
packages_conda() (
    mkdir -p "$SHOAL_CACHE"
    exec {lock}>>"$SHOAL_CACHE/conda.lock"
    flock "$lock"
    [[ ! -d $1/bin ]] || return 0
    command -v micromamba >/dev/null || die "$2 comes from conda-forge: install micromamba, or pass the program as an argument"
    quietly "$SHOAL_CACHE/conda.log" micromamba create -y -p "$1" -c conda-forge "${@:2}"
)

# package_depends NAME: prints the first dependency of the metapackage NAME.
package_depends() { _packages_dependencies "$1" | awk 'NR == 1'; }
_packages_dependencies() {
    _apt_need_lists
    _apt_cache depends --important "$@" | sed -n 's/^ *Depends: //p'
}

# packages_mirror Debian|Debian-Security: prints the URL from which the host gets that archive, if any.
packages_mirror() {
    _apt_need_lists
    # shellcheck disable=SC2016 # apt expands this.
    apt-get indextargets --format '$(REPO_URI)' "Label: $1" | awk 'NR == 1'
}

# Container images disable apt's index, and every query would then take seconds.
_apt_cache() {
    mkdir -p "$SHOAL_CACHE"
    apt-cache -o Dir::Cache::pkgcache="$SHOAL_CACHE/apt-index" "$@"
}
_apt_need_lists() { compgen -G '/var/lib/apt/lists/*Packages*' >/dev/null || _apt_update; }
# shellcheck disable=SC2120
_apt_update() {
    warn "fetching package lists"
    can_be_root || die "cannot use sudo; run this as root: apt-get update"
    quietly "$SHOAL_CACHE/apt-update.log" as_root "${_apt_get[@]}" update "$@"
}
# _apt_retry COMMAND...: old package lists refer to files that no longer exist, so this updates them if COMMAND fails.
_apt_retry() {
    _apt_need_lists
    quietly "$SHOAL_CACHE/apt.log" "$@" 2>/dev/null || { _apt_update && quietly "$SHOAL_CACHE/apt.log" "$@"; }
}
