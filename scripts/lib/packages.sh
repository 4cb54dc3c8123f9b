# shellcheck shell=bash
# Installs missing Debian packages, or unpacks packages into a directory without installing them.

packages_missing() {
    comm -23 <(printf '%s\n' "$@" | sort -u) \
        <({ dpkg-query -W -f '${Package} ${db:Status-Status}\n' "$@" 2>/dev/null || true; } | sed -n 's/ installed$//p' | sort -u)
}

# packages_install NAME...: installs the missing packages. Returns quickly if there are none.
packages_install() {
    local -a missing
    local log=$SHOAL_CACHE/apt.log
    mapfile -t missing < <(packages_missing "$@")
    [[ ${#missing[@]} -gt 0 ]] || return 0
    need_root
    say "installing ${#missing[@]} packages: ${missing[*]}"
    _apt_lists_present || _apt_update
    # Stale package lists refer to files that no longer exist, so update the lists if the installation fails.
    _apt "$log" install -y --no-install-recommends "${missing[@]}" || {
        _apt_update
        quietly "$log" _apt_run install -y --no-install-recommends "${missing[@]}"
    }
}

# packages_unpack DIR NAME...: downloads the packages and unpacks them into DIR, without running their scripts.
packages_unpack() {
    local dir=$1 debs deb
    shift
    debs=$(mktemp -d)
    _apt_lists_present || _apt_update
    (
        cd "$debs" || exit
        _apt "$SHOAL_CACHE/apt.log" download "$@" || {
            _apt_update
            quietly "$SHOAL_CACHE/apt.log" _apt_run download "$@"
        }
    )
    mkdir -p "$dir"
    for deb in "$debs"/*.deb; do
        dpkg-deb --fsys-tarfile "$deb" | tar -x -C "$dir"
    done
    rm -rf -- "$debs"
}

# packages_unpack_for ARCHITECTURE DIR NAME...: unpacks packages of another architecture, with their dependencies. The
# host's package lists are not changed. The .deb files stay in var/cache/apt/archives for scripts/release/sbom.
packages_unpack_for() {
    local architecture=$1 dir=$2 names
    names=$(IFS=, && printf '%s' "${*:3}")
    packages_install mmdebstrap
    quietly "$SHOAL_CACHE/mmdebstrap-$architecture.log" mmdebstrap --variant=extract --architectures="$architecture" \
        --skip=essential/unlink --skip=cleanup/apt/cache --include="$names" bookworm "$dir"
}

# packages_source DIR NAME: unpacks a source package into DIR, with Debian's patches, unless DIR exists. The host's
# package lists are not changed.
packages_source() {
    local state=$SHOAL_CACHE/apt-sources version
    local -a options=(-o Dir::Etc::SourceList="$state/sources.list" -o Dir::Etc::SourceParts=/nonexistent
        -o Dir::State::Lists="$state/lists" -o Dir::Cache="$state/cache")
    [[ ! -d $1 ]] || return 0
    packages_install dpkg-dev
    _apt_lists_present || _apt_update
    mkdir -p "$state/lists/partial" "$(dirname -- "$1")"
    # shellcheck disable=SC2016 # apt expands these.
    apt-get indextargets --format 'deb-src $(REPO_URI) $(RELEASE) main' 'Origin: Debian' | awk '!seen[$0]++' >"$state/sources.list"
    quietly "$SHOAL_CACHE/apt-update.log" _apt_run "${options[@]}" update
    for version in $(apt-cache "${options[@]}" showsrc --only-source "$2" | sed -n 's/^Version: //p' | sort -Vru); do
        rm -rf -- "$state/download" && mkdir "$state/download"
        if (cd "$state/download" && _apt "$SHOAL_CACHE/apt.log" "${options[@]}" source --only-source "$2=$version"); then
            mv -- "$state"/download/*/ "$1"
            return
        fi
        warn "warning: cannot download the source of $2 $version; trying an older version"
    done
    die "cannot download the source of $2: see $SHOAL_CACHE/apt.log"
}

# packages_conda DIR SPEC...: installs programs that Debian lacks from conda-forge into DIR/bin. Requires micromamba.
packages_conda() {
    [[ ! -d $1/bin ]] || return 0
    command -v micromamba >/dev/null || die "$2 comes from conda-forge: install micromamba, or pass the program as an argument"
    quietly "$SHOAL_CACHE/conda.log" micromamba create -y -p "$1" -c conda-forge "${@:2}"
}

# package_depends NAME: prints the first dependency of the metapackage NAME.
package_depends() {
    _apt_lists_present || _apt_update
    apt-cache depends --no-recommends --no-suggests "$1" | sed -n 's/^ *Depends: //p' | awk 'NR == 1'
}

_apt_lists_present() { compgen -G '/var/lib/apt/lists/*Packages*' >/dev/null; }
_apt_update() {
    say "fetching package lists"
    quietly "$SHOAL_CACHE/apt-update.log" _apt_run update
}
_apt_run() { DEBIAN_FRONTEND=noninteractive apt-get -q -o APT::Sandbox::User=root -o Dpkg::Use-Pty=0 "$@"; }
_apt() {
    local log=$1
    shift
    mkdir -p "$(dirname -- "$log")"
    _apt_run "$@" >"$log" 2>&1
}
