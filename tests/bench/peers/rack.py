"""Starts, stops and measures the machines of a run. m2 to m4 are workers, and m1, m5 and m6 are servers."""
import json
import os
import shutil
import subprocess
import time
from collections import Counter
from pathlib import Path

HERE = Path(__file__).resolve().parent
RUN = Path(os.environ['MACHINES_DIR'])
SHARED = RUN / 'shared'
WORKERS = ['m2', 'm3', 'm4']
SERVERS = ['m1', 'm5', 'm6'][:int(os.environ['BENCH_SERVERS'])]
DOCKER = ['dockerd', 'docker-init', 'docker-proxy', 'containerd', 'containerd-shim-runc-v2', 'runc']
PATIENCE = float(os.environ.get('BENCH_PATIENCE', 1))
# Programs that are not part of the system under test: those in pods, and those that emulate a machine's init.
_WORKLOAD = {'busybox'}
_SCAFFOLD = {'bash', 'sleep', 'unshare', 'nsenter'}


class System:
    """What the systems have in common. `open` succeeds once the API responds, and sets `node` to the leader, if there is one."""
    node, other_node, workers = 'm1', None, WORKERS
    make_waiting_pod = None
    updates_objects = True
    lists_are_complete = True

    def ask(self, *request):
        with self.connect() as connection:
            return connection.ask(*request)

    @staticmethod
    def items(response):
        return response


def address(name):
    return f'10.77.0.{10 + int(name[1:])}'


def name_of(endpoint):
    return next(name for name in SERVERS if endpoint.startswith(address(name) + ':'))


def find(program):
    path = ':'.join([os.environ.get('PEERS_PATH', ''), os.environ['PATH'], '/usr/sbin']).strip(':')
    if program in ('bridge', 'host-local', 'loopback'):
        path = os.environ.get('CNI_PATH', '/usr/lib/cni')
    found = os.environ['SHOAL_BIN'] if program == 'shoal' else shutil.which(program, path=path)
    if not found:
        raise SystemExit(f'{program} is neither in PEERS_PATH nor in PATH (plugins: CNI_PATH); see README.md')
    return Path(found)


def version(program, *flags):
    done = subprocess.run([find(program), *flags], capture_output=True, text=True)
    return (done.stdout + done.stderr).splitlines()[0]


def install(name, programs):
    """Copies the programs. With links, the machines would share pages, and the PSS of each would be too low."""
    directory = RUN / 'machines' / name / 'disk/var-lib-shoal/bin'
    directory.mkdir(exist_ok=True)
    for program in programs:
        shutil.copy(find(program), directory / program)
        with open(directory / program, 'rb') as file:
            os.fsync(file.fileno())


def call(*words):
    return subprocess.run(['bash', HERE / 'machine.sh', *words], check=True, stdout=subprocess.PIPE, text=True).stdout


def container_address(name, part_of_name):
    listed = json.loads(call('machine_exec', name, 'curl', '-sS', '--unix-socket', '/run/docker.sock', 'http://docker/containers/json'))
    return next(one['NetworkSettings']['Networks']['bridge']['IPAddress'] for one in listed if part_of_name in one['Names'][0])


def boot(name, role):
    (SHARED / f'booted-{name}').unlink(missing_ok=True)
    with open(RUN / 'machines' / name / 'log/boot.log', 'ab') as log:
        subprocess.Popen(['bash', HERE / 'machine.sh', 'machine_become', name, 'bash', SHARED / 'boot.sh', role],
                         stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)


def await_stable_membership():
    """For 30 s after a node joins, each write to Shoal takes another round trip (proto/commits.md 2)."""
    time.sleep(max(0, max(path.stat().st_mtime for path in SHARED.glob('booted-*')) + 32 - time.time()))


def booted(name):
    return (SHARED / f'booted-{name}').exists()


def power_off(name):
    """Powers the machine off, and returns the time at which it was disconnected."""
    return int(call('machine_power_off', name)) / 1e6


def _cgroup(name, *hierarchies):
    for hierarchy in hierarchies:
        if (path := Path('/sys/fs/cgroup', hierarchy, 'shoal', RUN.name, name)).is_dir():
            return path
    return None


def cpu_seconds(names):
    """Returns the CPU time of all processes on the machines, including pods but not kernel threads."""
    total = 0
    for name in names:
        if path := _cgroup(name, 'cpuacct'):
            total += int((path / 'cpuacct.usage').read_text()) / 1e9
        elif path := _cgroup(name, 'unified', ''):
            total += int((path / 'cpu.stat').read_text().split()[1]) / 1e6
    return total


def _processes(name):
    for directory, _, _ in os.walk(_cgroup(name, 'memory', '') or '/nonexistent'):
        try:
            pids = Path(directory, 'cgroup.procs').read_text().split()
        except OSError:
            continue
        for pid in pids:
            try:
                yield pid, os.path.basename(os.readlink(f'/proc/{pid}/exe')).removesuffix(' (deleted)')
            except OSError:
                pass


def pids_with_argument(name, program, argument):
    for pid, found in _processes(name):
        try:
            if found == program and argument.encode() in Path(f'/proc/{pid}/cmdline').read_bytes().split(b'\0'):
                yield int(pid)
        except OSError:
            pass


def agent_pid(name, command=('shoal', 'agent')):
    """Returns the PID of the agent that boot.sh started, or None."""
    for pid in pids_with_argument(name, *command):
        parent = Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()[1]
        if Path(f'/proc/{parent}/comm').read_text() == 'bash\n':
            return pid
    return None


def workload_processes(names):
    return sum(program in _WORKLOAD for name in names for _, program in _processes(name))


def memory(name):
    """Returns the PSS in MB, the anonymous PSS in MB and the process count, each by program."""
    pss, anonymous, count = Counter(), Counter(), Counter()
    for pid, program in set(_processes(name)):
        if program in _WORKLOAD | _SCAFFOLD:
            continue
        try:
            fields = {line.split()[0]: line.split()[1] for line in Path(f'/proc/{pid}/smaps_rollup').read_text().splitlines()}
        except OSError:
            continue
        pss[program] += int(fields.get('Pss:', 0)) / 1024
        anonymous[program] += int(fields.get('Pss_Anon:', 0)) / 1024
        count[program] += 1
    return pss, anonymous, count
