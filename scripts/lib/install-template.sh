#!/bin/sh
# Downloads the shoal binary, verifies its signature, and puts it in a directory. It starts no service.
#
#   sh install.sh [--dir DIRECTORY] [--url URL] [--key FILE] [--arch amd64|arm64]
#
#   --dir    default: /usr/local/bin for root, and ~/.local/bin for other users
#   --url    where the files of the release are, such as a mirror
#   --key    the public key that must have signed the release, instead of the one below
#   --arch   gets the binary for Linux hosts of that architecture. It needs --dir
#
# On macOS, it installs only the client.

# The braces make the shell read the whole script first, so that an interrupted download runs nothing.
{
    set -eu

    # scripts/release/sign fills in these values.
    version='@VERSION@'
    url='@URL@'
    key='@KEY@'

    fail() {
        printf 'install.sh: %s\n' "$*" >&2
        exit 1
    }

    parse_options() {
        architecture='' directory=''
        while [ $# -gt 0 ]; do
            case $1:${2:+given} in
            --dir:given) directory=$2 ;;
            --url:given) url=$2 ;;
            --key:given) key=$(cat -- "$2") ;;
            --arch:given) architecture=$2 ;;
            *) fail "usage: sh install.sh [--dir DIRECTORY] [--url URL] [--key FILE] [--arch amd64|arm64]" ;;
            esac
            shift 2
        done
        [ -n "$url" ] || fail "pass the address of the release's files with --url"
        # A binary for other machines must not replace the one that this machine runs.
        [ -z "$architecture" ] || [ -n "$directory" ] || fail "--arch needs --dir"
        [ -n "$directory" ] || [ "$(id -u)" = 0 ] || directory=$HOME/.local/bin
        directory=${directory:-/usr/local/bin}
        case ${architecture:-$(uname -sm)} in
        amd64 | 'Linux x86_64') platform=linux-amd64 ;;
        arm64 | 'Linux aarch64') platform=linux-arm64 ;;
        'Darwin x86_64') platform=darwin-amd64 ;;
        'Darwin arm64') platform=darwin-arm64 ;;
        *) fail "Shoal runs on Linux and macOS on amd64 or arm64, not on ${architecture:-$(uname -sm)}" ;;
        esac
    }

    download() {
        if command -v curl >/dev/null; then
            curl -fsSL -o "$work/$1" -- "${url%/}/$1"
        elif command -v wget >/dev/null; then
            wget -q -O "$work/$1" -- "${url%/}/$1"
        else
            fail "install curl or wget first"
        fi || fail "cannot download ${url%/}/$1"
    }

    checksum() { if command -v sha256sum >/dev/null; then sha256sum "$1"; else shasum -a 256 "$1"; fi; }

    # The archive's name contains the version, so the signed checksums of an older release are rejected too.
    verify() {
        printf 'shoal %s\n' "$key" >"$work/allowed_signers"
        ssh-keygen -Y verify -f "$work/allowed_signers" -I shoal -n shoal-release -s "$work/SHA256SUMS.sig" <"$work/SHA256SUMS" ||
            fail "the signature of SHA256SUMS is not valid; nothing was installed"
        (cd "$work" && grep -Fqx -- "$(checksum "$1")" SHA256SUMS) ||
            fail "$1 does not match its signed checksum; nothing was installed"
    }

    parse_options "$@"
    command -v ssh-keygen >/dev/null || fail "verifying the release needs ssh-keygen; install the OpenSSH client first"
    # Replacing the agent's binary would upgrade the node at its next restart, without checks or a way back.
    ! grep -Fqs -- "ExecStart=${directory%/}/shoal " /etc/systemd/system/shoal.service ||
        fail "this machine is a node; to upgrade it, pass --dir DIRECTORY and run DIRECTORY/shoal install"
    mkdir -p -- "$directory"
    # In the same file system, so that the binary is replaced atomically.
    work=$(mktemp -d -- "$directory/.shoal.XXXXXX") || fail "cannot write to $directory; choose another directory with --dir"
    trap 'rm -rf -- "$work"' EXIT
    trap 'exit 1' HUP INT TERM
    name=shoal-$version-$platform
    for file in SHA256SUMS SHA256SUMS.sig "$name.tar.gz"; do download "$file"; done
    verify "$name.tar.gz"
    tar -xzOf - "$name/shoal" <"$work/$name.tar.gz" >"$work/shoal"
    chmod 755 "$work/shoal"
    mv -f -- "$work/shoal" "$directory/"

    echo "Installed shoal $version as $directory/shoal."
    case :$PATH: in
    *:"$directory":*) ;;
    *) echo "That directory is not in your PATH. To add it, run: export PATH=\"$directory:\$PATH\"" ;;
    esac
    case $platform in
    darwin-*) echo "This is only the client, and it has not been tested on macOS. To begin, run: shoal help kubeconfig merge" ;;
    *) echo "To create a cluster, run: shoal node add USER@HOST" ;;
    esac
}
