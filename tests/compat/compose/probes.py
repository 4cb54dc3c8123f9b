"""Finds the processes of probe.sh through /proc, whichever engine has started them, and looks at what they see. That starts
no process, and does not rely on the engine's own reports."""
import os
import stat
import threading
import time
from pathlib import Path

SCAN_PERIOD_S = .25
REQUEST_TIMEOUT_S = 60
REQUESTS_FD = 9


def read_tree(root, name):
    """Returns the mode and contents of each file, and 'directory' for each directory, by its path from `name`."""
    try:
        status = os.stat(root)
        if not stat.S_ISDIR(status.st_mode):
            return {name: f'{stat.S_IMODE(status.st_mode):o} {Path(root).read_text(errors="replace")[:40].strip()}'}
        entries = os.listdir(root)
    except FileNotFoundError:
        return {}
    return {name: 'directory'} | {path: value for entry in entries for path, value in read_tree(f'{root}/{entry}', f'{name}/{entry}').items()}


class Probe:
    """One run of a container. Its methods raise OSError if it has exited."""

    def __init__(self, pid):
        self.pid, self.root, self.request_count = pid, f'/proc/{pid}/root', 0
        self.environment = dict(item.partition('=')[::2] for item in self.read_proc('environ').split('\0'))
        self.is_one_off = 'one-off' in self.read_proc('cmdline')
        self.project, self.service = self.environment['PROJECT'][-1], self.environment['SERVICE']
        self.name = f'{self.project}/{self.service}'
        self.is_restarted = len(self.read('/tmp/starts')) > 1

    def read_proc(self, name):
        return Path(f'/proc/{self.pid}/{name}').read_text()

    def read(self, path):
        return Path(self.root + path).read_text()

    def has(self, path):
        return os.path.exists(self.root + path)

    def is_alive(self):
        return os.path.exists(f'/proc/{self.pid}/fd/{REQUESTS_FD}')

    def send(self, script):
        self.request_count += 1
        with open(f'/proc/{self.pid}/fd/{REQUESTS_FD}', 'r+b', buffering=0) as requests:
            requests.write(f'{self.request_count} {script}\n'.encode())

    def request(self, script):
        """Returns whether the script succeeded, or None if the process has exited."""
        self.send(script)
        deadline = time.monotonic() + REQUEST_TIMEOUT_S
        while self.is_alive() and time.monotonic() < deadline:
            time.sleep(.05)
            result = self.read('/tmp/result').split() if self.has('/tmp/result') else []
            if result[:1] == [str(self.request_count)]:
                return result[1] == '0'
        return None

    def mount_points(self, candidates):
        """Returns 'ro' or 'rw' for each of these paths that is a mount point."""
        mounts = (line.split() for line in self.read_proc('mountinfo').splitlines())
        return {fields[4]: fields[5][:2] for fields in mounts if fields[4] in candidates}

    def user(self):
        fields = dict(line.split(':', 1) for line in self.read_proc('status').splitlines())
        return f'{fields["Uid"].split()[0]}:{fields["Gid"].split()[0]}'

    def addresses(self):
        lines = self.read_proc('net/fib_trie').splitlines()
        return {above.split()[-1] for above, line in zip(lines, lines[1:]) if 'host LOCAL' in line and ' 127.' not in above}


class Scanner:
    """Calls the function in `listeners` for the variable CASE of each new probe. A task waits for a request before it exits,
    so none is missed."""

    def __init__(self):
        self.listeners = {}
        threading.Thread(target=self.scan, daemon=True).start()

    def scan(self):
        handled, first_processes = set(), set()
        while True:
            pids = set(filter(str.isdigit, os.listdir('/proc')))
            handled &= pids
            first_processes &= pids
            for pid in pids - handled:
                try:
                    if pid not in first_processes and not self.is_first_process(pid):
                        handled.add(pid)
                        continue
                    first_processes.add(pid)
                    if os.readlink(f'/proc/{pid}/fd/{REQUESTS_FD}').endswith('/tmp/requests'):
                        probe = Probe(pid)
                        handled.add(pid)
                        self.listeners.get(probe.environment['CASE'], id)(probe)
                except OSError:
                    pass  # It has exited, or is not a probe yet.
            time.sleep(SCAN_PERIOD_S)

    @staticmethod
    def is_first_process(pid):
        with open(f'/proc/{pid}/status', 'rb', buffering=0) as status:
            return status.read(4096).partition(b'NSpid:')[2].partition(b'\n')[0].endswith(b'\t1')
