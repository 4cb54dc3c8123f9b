# shellcheck shell=bash
# Emulates systemd for a single service, so that `shoal install` works on the simulated machines. Source it after
# machines.sh.

# shellcheck disable=SC2034 # For the caller.
# The PATH of a shell on those machines. Installed programs come first.
SYSTEMD_PATH=/run/systemd/bin:/usr/local/bin:/usr/sbin:/usr/bin

# systemd_make NAME: sets up the emulation on that machine. Calls are logged to /run/systemd/calls.
systemd_make() {
    machine_exec "$1" bash -c 'mkdir -p /run/systemd/{system,bin} /etc/systemd/system && mount -t tmpfs none /usr/local/bin'
    machine_exec "$1" install -m 755 /dev/stdin /run/systemd/bin/systemctl <<'BASH'
#!/bin/bash
echo "$*" >>/run/systemd/calls
pid=$(cat /run/systemd/pid 2>/dev/null)
case $* in
*is-active*) kill -0 "$pid" 2>/dev/null ;;
restart* | "disable --now"*)
    ! kill "$pid" 2>/dev/null || while kill -0 "$pid" 2>/dev/null; do sleep 0.05; done
    [[ $1 == restart ]] || exit 0
    source /etc/shoal/agent.conf
    line=$(sed -n 's/^ExecStart=//p' /etc/systemd/system/shoal.service)
    PATH=/usr/sbin:/usr/bin setsid ${line/\$SHOAL_AGENT/$SHOAL_AGENT} </dev/null >>/run/systemd/log 2>&1 &
    echo $! >/run/systemd/pid
    ;;
esac
BASH
    machine_exec "$1" install -m 755 /dev/stdin /run/systemd/bin/journalctl <<<$'#!/bin/sh\nexec tail -n 3 /run/systemd/log'
}
