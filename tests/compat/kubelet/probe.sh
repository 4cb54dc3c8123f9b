#!/bin/sh
# Prints what a container's first process sees, as KEY=VALUE lines. Arguments that start with "/" are paths to examine.

describe() {
    [ -e "$1" ] || { echo "path $1=absent"; return; }
    echo "path $1=$(stat -L -c '%F %a %u:%g' "$1")"
    if [ -d "$1" ]; then
        echo "entries $1=$(cd "$1" && echo *)"
        touch "$1/.probe" && rm "$1/.probe"
    else
        echo "readable $1=$(head -c 1 "$1" >/dev/null && echo yes)"
        (: >>"$1")
    fi && echo "writable $1=yes" || echo "writable $1=no"
}

process() {
    echo "pid=$$"
    echo "directory=$(pwd) $(stat -c '%a %u:%g' .)"
    echo "umask=$(umask)"
    # A kubelet without an API server sets no KUBERNETES_ variables.
    tr '\0' '\n' </proc/1/environ | grep -v ^KUBERNETES_ | sed -e 's/^/env /' -e "/^env HOSTNAME=/s/$(hostname)/POD/"
    sed -n -E 's/^(Uid|Gid|Groups|SigBlk|Cap...|NoNewPrivs|Seccomp):\s*/\1=/p' /proc/self/status
    echo "ignored signals=$(grep SigIgn /proc/1/status)"
    sed -n -E 's/^Max (open files|processes|core file size|stack size|locked memory) +(\w+) +(\w+).*/limit \1=\2 \3/p' /proc/1/limits
    for fd in 0 1; do echo "fd $fd=$(stat -L -c '%F %u' /proc/1/fd/$fd)"; done
    echo "terminal=$( (: </dev/tty) && echo yes)"
    echo "console=$([ -c /dev/console ] && echo yes)"
}

system() {
    for path in /dev/*; do echo "node $path=$(stat -L -c '%F %a %t:%T' "$path")"; done
    for path in / /dev /dev/shm /dev/pts /dev/mqueue /proc /sys /etc/hosts; do
        echo "mount $path=$(awk -v path=$path '$5 == path { print $6 }' /proc/self/mountinfo | grep -oE '\b(ro|nosuid|nodev|noexec)\b' | xargs)"
    done
    echo "shm size=$(stat -f -c '%b %S' /dev/shm)"
    echo "hosts=$(sed -E -e "s/$(hostname)/POD/" -e 's/^10\.[0-9.]+/IP/' /etc/hosts | xargs)"
    echo "hostname=$(sed "s/$(hostname)/POD/" /etc/hostname)"
    for name in ip_unprivileged_port_start ping_group_range; do echo "sysctl $name=$(cat /proc/sys/net/ipv4/$name)"; done
}

echo "arguments=$*"
for argument in "$@"; do
    case $argument in
    /*) describe "$argument" ;;
    process | entrypoint) process ;;
    system) system ;;
    esac
done 2>/dev/null
