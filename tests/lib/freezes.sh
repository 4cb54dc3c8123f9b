# shellcheck shell=bash
# Measures the freezes of a pod from outside. Source it after machines.sh and cluster.sh.

# freezes_watch VIA APP OUTPUT: appends the milliseconds of each freeze of the pod to OUTPUT, by polling its cgroup.
# Run it in the background.
freezes_watch() {
    local uid
    uid=$(pods "$1" "[.items[] | select(.metadata.labels.app == \"$2\")][0].metadata.uid" | tr -d -)
    exec python3 -BS - "$3" /sys/fs/cgroup/{,unified/}shoal/"$MACHINES_RUN" "$uid" <<'PYTHON'
import os, pathlib, sys, time
output, *roots, uid = sys.argv[1:]
fd = os.open(next(path for root in roots for path in pathlib.Path(root).rglob(f'{uid}/cgroup.freeze')), os.O_RDONLY)
began = last = None
while True:
    before = time.monotonic()
    if os.pread(fd, 1, 0) == b'1':
        began, last = began or time.monotonic(), before
    elif began:
        with open(output, 'a') as file:
            print(max(0, round((last - began) * 1000)), file=file)
        began = None
    time.sleep(0.002)
PYTHON
}
