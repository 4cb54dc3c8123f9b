"""One node: its power, disk, clock and agent. The machines themselves are those of scripts/lib/machines.sh."""
import collections
import os
import pathlib
import signal
import struct
import subprocess

import journal

DISK_SIZE = '1g'
SHUTDOWN_S = 150  # The pod's grace period, and the wait for the replicas.
RUN_DIRECTORY = pathlib.Path(os.environ['CHAOS_RUN_DIRECTORY'])
ROOT = pathlib.Path(__file__).resolve().parents[3]
CRASH_SIGNALS = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGSYS)

Result = collections.namedtuple('Result', 'ok output')


def machines_command(*words):
    script = 'set -euo pipefail; source "$0/common.sh"; source "$0/machines.sh"; machines_open "$1"; shift; "$@"'
    return ['bash', '-c', script, str(ROOT / 'scripts/lib'), RUN_DIRECTORY.name, *map(str, words)]


def machines(*words):
    """Calls a function of scripts/lib/machines.sh."""
    subprocess.run(machines_command(*words), check=True, stdin=subprocess.DEVNULL)


class Node:
    def __init__(self, number):
        self.name = f'm{number}'
        self.address = f'10.77.0.{10 + number}'
        self.directory = RUN_DIRECTORY / 'machines' / self.name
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
        self.data.mkdir(parents=True)
        self.config.mkdir()
        (self.config / 'clock-offset').write_bytes(bytes(8))
        subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={DISK_SIZE},mode=700', 'disk', self.data], check=True)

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

    def _init_pid(self):
        return (self.directory / 'pid').read_text().strip()

    def is_on(self):
        return self._init_pid() != ''

    def power_off(self):
        agent, self.agent = self.agent, None
        machines('machine_power_off', self)
        if agent:
            agent.wait()
        machines('_machine_wait_gone', self)

    def kill_agent(self):
        """Begins a power cut at a precise moment, because power_off() takes a while to start."""
        os.killpg(self.agent.pid, signal.SIGKILL)

    def power_on(self):
        machines('machine_power_on', self)

    # ---- commands

    def binary(self):
        return f'/opt/shoal/bin/{self.version}/shoal'

    def run(self, *words, timeout_s=90):
        command = ['nsenter', '-t', self._init_pid(), '--mount', '--net', '--pid', '--uts', '--ipc', '--root', '--wd',
                   'timeout', '--kill-after=10', str(timeout_s), *map(str, words)]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, errors='replace', env={'PATH': '/usr/sbin:/usr/bin', 'HOME': '/root'})
        return Result(done.returncode == 0, done.stdout)

    def shoal(self, *words, timeout_s=90, quiet=False):
        if not quiet:
            journal.detail(f'{self}# shoal {" ".join(map(str, words))}')
        result = self.run(self.binary(), *words, timeout_s=timeout_s)
        if not quiet:
            journal.detail(result.output + ('' if result.ok else '(failed)'))
        return result

    # ---- the agent

    def start_agent(self, flags=None):
        """Starts the agent, by default with its previous flags. Returns true once it responds, false if it exits."""
        self.flags = self.flags if flags is None else flags
        with open(self.log, 'a') as log:
            self.log_offset = log.tell()
            self.agent = subprocess.Popen(
                machines_command('machine_become', self, 'sh', '-c', 'echo $$ >/run/agent.pid; exec "$@"', 'sh',
                                 self.binary(), 'agent', *self.flags),
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        journal.wait(20, lambda: not self.agent_runs() or self.shoal('gossip', 'status', timeout_s=2, quiet=True).ok)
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
        if not journal.wait(timeout_s, lambda: not self.agent_runs()):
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
