# shellcheck shell=bash
# Runs Debian's sshd and sudo on the simulated machines. Source it after machines.sh, packages.sh and systemd.sh.

# sshd_prepare: creates host-key and user-key in the shared directory. The packages are only unpacked, because installing
# them would start a server on this host.
sshd_prepare() {
    packages_unpack_with_libraries "$MACHINES_DIR/shared/debian" openssh-server sudo
    ssh-keygen -q -t ed25519 -N '' -f "$MACHINES_DIR/shared/host-key"
    ssh-keygen -q -t ed25519 -N '' -f "$MACHINES_DIR/shared/user-key"
}

# sshd_start NAME: accepts user-key for every user, and emulates systemd. The user admin may use sudo without a password.
# Commands are logged to /run/commands.
sshd_start() {
    machine_exec "$1" mount -t overlay -o "ro,lowerdir=$MACHINES_DIR/shared/debian/usr:/usr" none /usr
    systemd_make "$1"
    machine_exec "$1" env dir="$MACHINES_DIR/shared" path="$SYSTEMD_PATH" bash -eu <<'BASH'
mkdir -p /etc/pam.d /run/sshd /home/admin
printf '%s\n' sshd:x:100:65534::/run/sshd:/usr/sbin/nologin admin:x:1000:65534::/home/admin:/bin/bash >>/etc/passwd
printf '%s:*:19000::::::\n' root admin >/etc/shadow
printf '%s required pam_unix.so\n' auth account session >/etc/pam.d/sudo
printf '%s\n' "Defaults secure_path=\"$path\"" 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers
install -m 666 /dev/null /run/commands
printf '%s\n' "HostKey $dir/host-key" "AuthorizedKeysFile $dir/user-key.pub" 'StrictModes no' "SetEnv PATH=$path" \
    'ForceCommand echo "$SSH_ORIGINAL_COMMAND" >>/run/commands; eval "$SSH_ORIGINAL_COMMAND"' >/etc/sshd_config
BASH
    : >"$(machine_log "$1" sshd)"
    machine_spawn "$1" sshd /usr/sbin/sshd -De -f /etc/sshd_config
    await 10 grep listening "$(machine_log "$1" sshd)"
}
