# shellcheck shell=bash
# Keeps the linked libraries current, because a static binary gets their security fixes only when it is linked again.
# Source this file after common.sh and packages.sh.

# libraries_list: prints the Debian packages whose code or data is in the binary.
libraries_list() {
    printf '%s\n' libc6-dev libuv1-dev libsodium-dev libmsgpack-dev libyaml-dev libcgroup-dev liblmdb-dev libjansson-dev \
        libssl-dev libnghttp2-dev libseccomp-dev libcap-dev libcrypt-dev libarchive-dev zlib1g-dev libzstd-dev liblzma-dev \
        libbz2-dev libnl-3-dev libnl-route-3-dev libnl-genl-3-dev libc-ares-dev libbsd-dev libxxhash-dev ca-certificates
    # Since Debian 13, libmsgpack-dev only depends on this package.
    ! has_apt || [[ -n $(packages_missing libmsgpack-c-dev) ]] || say libmsgpack-c-dev
}

# libraries_stale: prints "NAME INSTALLED -> AVAILABLE" for each library that has an update in the host's package lists.
libraries_stale() {
    has_apt || return 0
    # shellcheck disable=SC2046
    _apt_cache policy $(libraries_list) | awk '
        /^[^ ]/ { name = $1; sub(/:$/, "", name) }
        $1 == "Installed:" { installed = $2 }
        $1 == "Candidate:" && installed != "(none)" && $2 "" != installed { print "  " name, installed, "->", $2 }'
}

libraries_warn_if_stale() {
    local stale
    stale=$(libraries_stale) || return 0
    [[ -z $stale ]] || warn "warning: these libraries may lack security fixes; run scripts/deps --upgrade build"$'\n'"$stale"
}

# libraries_candidate NAME: prints the newest version of the package in the host's package lists, if any.
libraries_candidate() { _apt_cache policy "$1" | awk '$1 == "Candidate:" && $2 != "(none)" { print $2 }'; }

# libraries_update_lists: exits unless it gets new package lists that include Debian's security updates.
libraries_update_lists() {
    _apt_update --error-on=any || die "cannot check the libraries for updates"
    [[ -n $(packages_mirror Debian-Security) ]] || die "apt has no source for Debian's security updates"
}

# libraries_require_current: exits unless new package lists prove that no library has an update.
libraries_require_current() {
    local stale
    libraries_update_lists
    stale=$(libraries_stale) || die "cannot check the libraries for updates"
    [[ -z $stale ]] || die "a release needs current libraries; run scripts/deps --upgrade build"$'\n'"$stale"
}

# libraries_upgrade: upgrades the libraries, and other packages only where their dependencies require it.
libraries_upgrade() {
    local -a stale
    has_apt || die "cannot upgrade the libraries without apt"
    _apt_update
    mapfile -t stale < <(libraries_stale | awk '{ print $1 }')
    ((${#stale[@]} > 0)) || return 0
    say "upgrading ${stale[*]}"
    quietly "$SHOAL_CACHE/apt.log" as_root "${_apt_get[@]}" install --only-upgrade --no-remove "${stale[@]}"
}
