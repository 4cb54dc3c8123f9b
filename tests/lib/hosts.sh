# shellcheck shell=bash
# Runs Debian hosts with systemd, cgroup v2 and sshd in virtual machines. Source it after common.sh and packages.sh.
# The machines are always emulated, because nested KVM can hang. They are 10 to 20 times slower than this host.
#
# Host N is called hostN and has the address 10.77.0.1N. This side of their bridge is 10.77.0.1, and serves the files in
# $HOSTS_DIR/www on port 8000. Call hosts_begin in a network namespace of its own.

HOSTS_GATEWAY=10.77.0.1
# Everything after "sudo" is disabled until a test starts it.
_hosts_packages=systemd,systemd-sysv,systemd-resolved,dbus,udev,kmod,linux-image-cloud-amd64,tiny-initramfs,iproute2,procps
_hosts_packages+=,curl,openssh-server,sudo,nftables,iptables,ufw,firewalld,docker.io,network-manager,apparmor

_hosts_configure() {
    local root=$1 unit
    printf '[Match]\nName=en* eth*\n[Network]\nDHCP=ipv4\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n' >"$root/etc/systemd/network/50-wired.network"
    mkdir -p "$root"/{etc/systemd/system.conf.d,var/log/journal}
    printf '[Manager]\nDefaultTimeoutStartSec=600\nDefaultDeviceTimeoutSec=600\n' >"$root/etc/systemd/system.conf.d/slow.conf"
    printf '/dev/nvme0n1 / ext4 defaults 0 0\n' >"$root/etc/fstab"
    printf '127.0.0.1 localhost\n10.77.0.11 host1\n10.77.0.12 host2\n' >"$root/etc/hosts"
    rm -f -- "$root/etc/hostname"
    : >"$root/etc/machine-id"
    touch "$root"/{etc,var}/.updated
    ln -sf ../run/systemd/resolve/stub-resolv.conf "$root/etc/resolv.conf"
    install -D -m 600 "$SHOAL_CACHE/hosts/key.pub" "$root/root/.ssh/authorized_keys"
    for unit in docker.{service,socket} containerd firewalld ufw NetworkManager{,-wait-online,-dispatcher} nftables apparmor \
        {apt-daily,apt-daily-upgrade,e2scrub_all,dpkg-db-backup,fstrim}.timer e2scrub_reap; do
        chroot "$root" systemctl disable "$unit" || true
    done
    chroot "$root" systemctl mask getty@tty1 serial-getty@ttyS0 getty-static systemd-firstboot
    chroot "$root" systemctl enable ssh systemd-{networkd,networkd-wait-online,resolved}
}

# hosts_root SUITE: prints a directory with that Debian release. Builds it if it is not cached, which needs network access.
hosts_root() {
    local root=$SHOAL_CACHE/hosts/$1.root
    if [[ $(cat -- "$root.packages" 2>/dev/null) != "$_hosts_packages" ]]; then
        mkdir -p "${root%/*}"
        packages_install mmdebstrap debian-archive-keyring >&2
        rm -rf --one-file-system -- "$root" "$root.packages"
        quietly "$root.log" mmdebstrap --variant=minbase --include="$_hosts_packages" --dpkgopt=force-unsafe-io \
            --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' "$1" "$root" >&2 || return
        say "$_hosts_packages" >"$root.packages"
    fi
    printf '%s' "$root"
}

# hosts_image SUITE: prints the directory with the kernel and the disk of a host.
hosts_image() {
    local cache=$SHOAL_CACHE/hosts root dir
    dir=$cache/$1-$({ declare -f _hosts_configure && say "$_hosts_packages"; } | sha256sum | cut -c1-12)
    if [[ ! -e $dir/disk ]]; then
        root=$(hosts_root "$1") || return
        mkdir -p "$dir"
        [[ -e $cache/key ]] || ssh-keygen -q -t ed25519 -N '' -f "$cache/key"
        quietly "$cache/configure.log" _hosts_configure "$root"
        cp -- "$root"/boot/vmlinuz-* "$dir/kernel"
        quietly "$cache/mke2fs.log" mke2fs -F -t ext4 -d "$root" "$dir/disk.new" 8G
        mv -- "$dir/disk.new" "$dir/disk"
    fi
    printf '%s' "$dir"
}

# hosts_prepare SUITE...: installs what the hosts need, while the network is still reachable.
hosts_prepare() {
    local suite
    packages_install qemu-system-x86 qemu-utils e2fsprogs openssh-client busybox-static
    for suite in "$@"; do hosts_image "$suite" >/dev/null; done
}

# hosts_begin: creates $HOSTS_DIR, the bridge and its DHCP and HTTP servers. Call hosts_end on exit.
hosts_begin() {
    HOSTS_DIR=$(mktemp -d)
    install -D /dev/stdin "$HOSTS_DIR/www/cgi-bin/time" <<<$'#!/bin/sh\ndate +%n%s%6N'
    printf '%s\n' 'link set lo up' 'link add br0 type bridge forward_delay 0' "address add $HOSTS_GATEWAY/24 dev br0" \
        'link set br0 up' 'tuntap add tap'{1,2}' mode tap' 'link set tap'{1,2}' master br0 up' | ip -batch -
    printf '%s\n' 'interface br0' 'start 10.77.0.100' 'end 10.77.0.101' "lease_file $HOSTS_DIR/leases" 'opt subnet 255.255.255.0' \
        "opt router $HOSTS_GATEWAY" 'static_lease 52:54:00:00:00:01 10.77.0.11' 'static_lease 52:54:00:00:00:02 10.77.0.12' \
        >"$HOSTS_DIR/udhcpd.conf"
    printf '%s\n' 'Host host1' 'HostName 10.77.0.11' 'Host host2' 'HostName 10.77.0.12' 'Host *' 'User root' \
        "IdentityFile $SHOAL_CACHE/hosts/key" 'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' 'LogLevel ERROR' \
        'BatchMode yes' 'ConnectTimeout 30' 'ServerAliveInterval 10' 'ServerAliveCountMax 6' 'KexAlgorithms curve25519-sha256' \
        'ControlMaster auto' "ControlPath $HOSTS_DIR/%n.ssh" 'ControlPersist 600' >"$HOSTS_DIR/ssh_config"
    busybox udhcpd -f "$HOSTS_DIR/udhcpd.conf" >/dev/null 2>&1 &
    say $! >"$HOSTS_DIR/dhcp.pid"
    busybox httpd -f -p 8000 -h "$HOSTS_DIR/www" >/dev/null 2>&1 &
    say $! >"$HOSTS_DIR/http.pid"
    disown -a
}

hosts_end() {
    local file
    _host_cut_power host1
    _host_cut_power host2
    for file in "$HOSTS_DIR"/*.pid; do
        kill -KILL "$(<"$file")" 2>/dev/null || true # udhcpd would write its leases on SIGTERM.
    done
    rm -rf -- "$HOSTS_DIR"
}

_host_disconnect() { ssh -F "$HOSTS_DIR/ssh_config" -O exit "$1" 2>/dev/null || true; }

_host_cut_power() {
    local file=$HOSTS_DIR/$1.pid
    _host_disconnect "$1"
    [[ ! -e $file ]] || kill "$(<"$file")"
    await 60 test ! -e "$file"
}

# host NAME COMMAND: runs a shell command there as root. A pipeline or list fails at its first error.
host() { ssh -F "$HOSTS_DIR/ssh_config" "$1" "set -eo pipefail; ${*:2}"; }

# host_create NAME SUITE: gives the host a new disk. Cuts its power first if it is running.
host_create() {
    local at=$HOSTS_DIR/$1 image
    image=$(hosts_image "$2")
    _host_cut_power "$1"
    qemu-img create -q -f qcow2 -F raw -b "$image/disk" "$at.disk"
    ln -sf -- "$image/kernel" "$at.kernel"
}

# host_copy NAME FILE TARGET: copies a file to the host, as an executable. Emulated HTTP is much faster than SSH.
host_copy() {
    ln -sf -- "$(realpath -- "$2")" "$HOSTS_DIR/www/$1.file"
    host "$1" "curl -sSf -o $3 http://$HOSTS_GATEWAY:8000/$1.file; chmod +x $3"
}

# host_power_on NAME: returns at once. The kernel has NVMe and ext4 built in, so it needs no initramfs. It keeps time with
# the HPET, because on a busy host it measures the TSC's frequency so badly that its clock can run twice as fast.
# HOSTS_DISK_BYTES_PER_S, if set, limits its writes.
host_power_on() {
    local at=$HOSTS_DIR/$1 number=${1#host}
    qemu-system-x86_64 -machine q35,accel=tcg -cpu qemu64,+rdrand,+ssse3,+sse4.1,+sse4.2,+popcnt -smp 1 -m 1024 -nodefaults \
        -no-user-config -display none -daemonize -pidfile "$at.pid" -kernel "$at.kernel" \
        -chardev "file,id=console,path=$at.console,append=on" -serial chardev:console \
        -append "root=/dev/nvme0n1 rootwait rw console=ttyS0 loglevel=4 systemd.hostname=$1 mitigations=off nowatchdog tsc=unstable no_timer_check" \
        -drive "file=$at.disk,if=none,id=disk,cache=unsafe,throttling.bps-write=${HOSTS_DISK_BYTES_PER_S:-0}" \
        -device nvme,drive=disk,serial=root -device virtio-rng-pci \
        -netdev "tap,id=net,ifname=tap$number,script=no,downscript=no" \
        -device "virtio-net-pci,netdev=net,mac=52:54:00:00:00:0$number,romfile="
}

# Runs on a host, in place of NTP. The hardware clock has only whole seconds, and Shoal warns about such an offset.
_host_set_clock() {
    local line now_us offset_us
    exec 3<>"/dev/tcp/$1/8000"
    printf 'GET /cgi-bin/time HTTP/1.0\r\n\r\n' >&3
    while read -r line <&3; do now_us=$line; done
    printf -v offset_us %+08d $((now_us - ${EPOCHREALTIME/./}))
    date --set "${offset_us::-6}.${offset_us: -6} seconds" >/dev/null
}

# host_await_boot NAME: waits until systemd has started every unit.
host_await_boot() {
    await 600 host "$1" true </dev/null 2>/dev/null || die "$1 did not boot: $(tail -n 30 -- "$HOSTS_DIR/$1.console")"
    host "$1" 'systemctl is-system-running --wait >/dev/null || ! systemctl --failed --no-legend | grep .'
    host "$1" "$(declare -f _host_set_clock); _host_set_clock $HOSTS_GATEWAY"
}

# host_power_off NAME: shuts the host down in order, and waits until it is off.
host_power_off() {
    host "$1" systemctl poweroff || true # The connection may close first.
    _host_disconnect "$1"
    await 600 test ! -e "$HOSTS_DIR/$1.pid" || die "$1 did not power off: $(tail -n 30 -- "$HOSTS_DIR/$1.console")"
}

host_reboot() {
    host_power_off "$1"
    host_power_on "$1"
    host_await_boot "$1"
}
