"""One node: its power, disk, clock and agent. The machines themselves are those of scripts/lib/machines.sh."""
import collections
import contextlib
import http.client
import json
import os
import pathlib
import signal
import socket
import struct
import subprocess

import journal
from disk import Disk

SHUTDOWN_S = 150  # The pod's grace period, and the wait for the replicas.
RUN_DIRECTORY = pathlib.Path(os.environ['CHAOS_RUN_DIRECTORY'])
ROOT = pathlib.Path(__file__).resolve().parents[3]
CRASH_SIGNALS = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGSYS)

Result = collections.namedtuple('Result', 'ok output timed_out')


def machines_command(*words):
    script = 'set -euo pipefail; source "$0/common.sh"; source "$0/machines.sh"; machines_open "$1"; shift; "$@"'
    words = [word.machine if isinstance(word, Node) else word for word in words]
    return ['bash', '-c', script, str(ROOT / 'scripts/lib'), RUN_DIRECTORY.name, *map(str, words)]


def machines(*words):
    """Calls a function of scripts/lib/machines.sh."""
    subprocess.run(machines_command(*words), check=True, stdin=subprocess.DEVNULL)


class Node:
    def __init__(self, number):
        self.machine = f'm{number}'  # never changes
        self.name = self.hostname = self.machine
        self.has_name_flag = False
        self.address = self.first_address = f'10.77.0.{10 + number}'
        self.directory = RUN_DIRECTORY / 'machines' / self.machine
        self.data = self.directory / 'disk/var-lib-shoal'
        self.config = self.directory / 'disk/etc-shoal'
        self.log = self.directory / 'log/agent.log'
        self.version = 'old'
        self.member = False
        self.synchronized = True  # false from the loss of its state until the cluster has recovered
        self.fault = None
        self.agent = None  # the process, from start_agent() until it is stopped on purpose
        self.flags = []
        self.log_offset = 0
        self.disk = Disk(self.directory / 'memory', self.data)
        self.config.mkdir()
        (self.config / 'clock-offset').write_bytes(bytes(8))

    def __str__(self):
        return self.name

    def set_clock(self, offset_s):
        with open(self.config / 'clock-offset', 'r+b') as file:
            file.write(struct.pack('q', offset_s))

    def erase(self, keep=()):
        """Removes everything in the data directory but the named entries."""
        paths = [path for path in self.data.iterdir() if path.name not in keep]
        subprocess.run(['rm', '-rf', '--', *paths], check=True)

    # ---- power

    def init_pid(self):
        return (self.directory / 'pid').read_text().strip()

    def is_on(self):
        return self.init_pid() != ''

    def power_off(self):
        agent, self.agent = self.agent, None
        machines('eval', f'machine_power_off {self.machine}; _machine_wait_gone {self.machine}')
        if agent:
            agent.wait()
        if self.disk.has_failed:
            self.disk.reconnect()

    def kill_agent(self):
        """Begins a power cut at a precise moment, because power_off() takes a while to start."""
        os.killpg(self.agent.pid, signal.SIGKILL)

    def power_on(self):
        machines('machine_power_on', self)
        if self.hostname != self.machine:
            self.configure('hostname', self.hostname)
        if self.address != self.first_address:
            self.apply_address()

    def apply_address(self):
        self.configure('sh', '-ec', f'ip -4 address flush dev eth0; ip address add {self.address}/24 dev eth0; '
                                    'ip route add default via 10.77.0.1')

    # ---- commands

    def binary(self):
        return f'/opt/shoal/bin/{self.version}/shoal'

    def run(self, *words, timeout_s=90, pass_fds=()):
        command = ['nsenter', '-t', self.init_pid(), '--mount', '--net', '--pid', '--uts', '--ipc', '--root', '--wd',
                   'timeout', '--kill-after=10', str(timeout_s), *map(str, words)]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, errors='replace', env={'PATH': '/usr/sbin:/usr/bin', 'HOME': '/root'}, pass_fds=pass_fds)
        return Result(done.returncode == 0, done.stdout, done.returncode == 124)

    def configure(self, *words, **options):
        """Runs a command of the test itself, which has to succeed."""
        result = self.run(*words, **options)
        if not result.ok:
            raise RuntimeError(f'{words} failed on {self.machine}: {result.output}')

    def get(self, path, timeout_s=5):
        """Returns a response of the agent's API, or {} after a failure. Polls use this, because it starts no process."""
        with contextlib.closing(http.client.HTTPConnection('localhost')) as connection:
            try:
                connection.sock = socket.socket(socket.AF_UNIX)
                connection.sock.settimeout(timeout_s)
                connection.sock.connect(f'/proc/{self.init_pid()}/root/run/shoal/shoal.sock')
                connection.request('GET', path)
                response = connection.getresponse()
                return json.load(response) if response.status == 200 else {}
            except (OSError, http.client.HTTPException):
                return {}

    def shoal(self, *words, timeout_s=90, quiet=False):
        if not quiet:
            journal.detail(f'{self}# shoal {" ".join(map(str, words))}')
        result = self.run(self.binary(), *words, timeout_s=timeout_s)
        if not quiet:
            journal.detail(result.output + ('' if result.ok else '(timed out)' if result.timed_out else '(failed)'))
        return result

    # ---- the agent

    def start_agent(self, flags=None):
        """Starts the agent, by default with its previous flags. Returns true once it responds, false if it exits."""
        self.flags = self.flags if flags is None else flags
        with open(self.log, 'a') as log:
            self.log_offset = log.tell()
            self.agent = subprocess.Popen(
                machines_command('machine_become', self, 'sh', '-c', 'echo $$ >/run/agent.pid; exec "$@"', 'sh',
                                 self.binary(), 'agent', *self.flags, *(['--name', self.name] if self.has_name_flag else [])),
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        journal.wait(20, lambda: not self.agent_runs() or self.get('/shoal/v1/gossip', 2), 0.1)
        return self.agent_runs()

    def agent_runs(self):
        agent = self.agent
        return agent is not None and agent.poll() is None

    def agent_output(self):
        """Returns what the agent has logged since its last start."""
        return self.log.read_bytes()[self.log_offset:].decode(errors='replace')

    def stop_agent(self):
        if self.agent_runs():
            self.run('sh', '-c', 'kill "$(cat /run/agent.pid)"')
        self.await_exit('SIGTERM', timeout_s=90)  # As in shoal.service.

    def shut_down(self):
        """Does what shoal-pods.service does when the host shuts down."""
        if self.agent_runs():
            self.run('sh', '-c', 'kill -USR1 "$(cat /run/agent.pid)"')
        self.await_exit('SIGUSR1', SHUTDOWN_S)

    def await_exit(self, cause, timeout_s=60):
        if not journal.wait(timeout_s, lambda: not self.agent_runs(), 0.1):
            raise journal.Failure(f'the agent of {self} still runs {timeout_s} s after {cause}')
        self._check_exit()
        self.agent = None

    def supervise(self):
        """Restarts an agent that exited by itself, as its systemd unit does."""
        if self.agent and not self.agent_runs():
            self._check_exit()
            journal.detail(f'the agent of {self} exited and is restarted: {self.agent_output()[-300:]}')
            journal.pause(1)
            self.start_agent()

    def _check_exit(self):
        if self.agent and -self.agent.returncode in CRASH_SIGNALS:
            raise journal.Failure(f'the agent of {self} crashed with signal {-self.agent.returncode}')
