"""Runs on a test machine, and prints "TIME [HOSTNAME...]" whenever the set of pods whose processes have /dev/nvidia0 changes."""
import contextlib
import os
import pathlib
import time

last = None
while True:
    pods = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):  # The process has no GPU, or has exited.
            os.stat(f"/proc/{pid}/root/dev/nvidia0")
            pods[os.readlink(f"/proc/{pid}/ns/net")] = pathlib.Path(f"/proc/{pid}/root/etc/hostname").read_text().strip()
    if pods != last:
        print(time.time(), *pods.values(), flush=True)
    last = pods
    time.sleep(0.05)
