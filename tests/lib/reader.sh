# shellcheck shell=bash
# shellcheck disable=SC2154 # The caller sets $dir to the directory that the machines share, and $home to the user's.
# Sets up what a reader of the documentation has: a user without root on m4, empty machines with sshd, a release that
# contains only $SHOAL_BIN, and S3 storage. Source it after sshd.sh and internet.sh.

publish_release() {
    local name
    name=shoal-$("$SHOAL_BIN" --version | grep -oP '\d+(\.\d+)+' | head -n 1)-linux-$(dpkg --print-architecture)
    mkdir "$dir/mirror/release"
    tar -C "$MACHINES_DIR/bin" --transform "s|^|$name/|" -c shoal | gzip -1 >"$dir/mirror/release/$name.tar.gz"
    ssh-keygen -q -t ed25519 -N '' -f "$MACHINES_DIR/release-key"
    "$SHOAL_ROOT/scripts/release/sign" "$dir/mirror/release" "$MACHINES_DIR/release-key" http://releases.example.com/release
    resolve releases.example.com m5
}

create_user() {
    mkdir -p "$home"
    cp -r -- "$SHOAL_ROOT/examples" "$home/"
    install -D -m 600 "$dir/user-key" "$home/.ssh/id_ed25519"
    echo "* $(<"$dir/host-key.pub")" >"$home/.ssh/known_hosts"
    echo 'User admin' >"$home/.ssh/config"
    chown -R 1000 "$home"
    machine_exec m4 tee -a /etc/passwd <<<"user:x:1000:65534::$home:/bin/sh"
    machine_exec m4 tee -a /etc/hosts < <(for name in $(machine_names); do echo "$(machine_address "$name") host${name#m}"; done)
}

prepare_machines() {
    local name
    start_internet
    publish_release
    sshd_prepare
    create_user
    for name in m1 m2 m3; do sshd_start "$name"; done
}

# user_shell SCRIPT: runs it on m4, without a terminal.
user_shell() {
    machine_exec m4 setpriv --reuid 1000 --regid 65534 --clear-groups env -i -C "$home" HOME="$home" \
        PATH="$home/.local/bin:/usr/bin" CURL_CA_BUNDLE="$dir/roots.pem" RELEASE=http://releases.example.com/release \
        AWS_ACCESS_KEY_ID=shoal AWS_SECRET_ACCESS_KEY=secret-access-key bash -eo pipefail -c "$1" </dev/null
}

# replace_machine NAME: installs an empty machine with the same name and address.
replace_machine() {
    ! machine_is_on "$1" || machine_power_off "$1"
    _machine_wait_gone "$1"
    rm -rf -- "$(machine_dir "$1")/disk"
    machine_power_on "$1"
    use_name_server "$1"
    sshd_start "$1"
}

# Needs rclone in $SHOAL_CACHE/backup-tools.
start_object_store() {
    mkdir -p "$dir/s3/backups"
    cp -- "$SHOAL_CACHE/backup-tools/bin/rclone" "$dir/"
    machine_spawn m5 s3 "$dir/rclone" serve s3 --addr :9000 --auth-key shoal,secret-access-key "$dir/s3"
    resolve s3.example.com m5
    expect_soon 60 "the S3 server listens" user_shell 'curl -s http://s3.example.com:9000/'
}
