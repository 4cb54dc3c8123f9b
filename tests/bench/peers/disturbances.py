"""Measures what a disturbance of one worker costs four workloads. docs/benchmarks.md defines the figures."""
import ctypes
import math
import os
import random
import signal
import statistics
import subprocess
import threading
import time
from collections import namedtuple
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from socket import create_connection

import images
import rack
from client import Rejected, until

CLIENT, VICTIM = 'm2', 'm3'
RATE = 5  # Requests per second to each service.
CONTROL_S = 15  # Just before the disturbance, no request may fail for this long.
STEADY_S = 40  # A trial ends when everything has worked for this long after the disturbance,
LIMIT_S = 480  # or this long after it began.
JOB_MARK = '86400'
JOB_COMMAND = ['/bin/busybox', 'sh', '-c', f'trap "exit 143" TERM; busybox sleep {JOB_MARK} & wait']

Service = namedtuple('Service', 'kind replicas load_s')
SERVICES = {'web': Service('Deployment', 3, 0), 'model': Service('Deployment', 1, 30), 'stateful': Service('StatefulSet', 1, 10)}


def disconnect(names, seconds, _system):
    def set_links(state):
        subprocess.run(['ip', '-batch', '-'], input=''.join(f'link set port-{name} {state}\n' for name in names), text=True, check=True)
    set_links('down')
    time.sleep(seconds)
    set_links('up')


def pause(system):
    pid = rack.agent_pid(VICTIM, system.agent)
    os.kill(pid, signal.SIGSTOP)
    time.sleep(30)
    os.kill(pid, signal.SIGCONT)


def power_on(system):
    rack.call('machine_power_on', VICTIM)
    rack.boot(VICTIM, system.roles[VICTIM])


def reboot(system):
    rack.power_off(VICTIM)
    time.sleep(30)
    power_on(system)


# Shoal waits longer for older pods, up to five minutes. A death therefore costs old pods the most.
Disturbance = namedtuple('Disturbance', 'inflict age_s', defaults=[60])
MEASURES = {**{f'disturb-blip{seconds}': Disturbance(partial(disconnect, [VICTIM], seconds)) for seconds in (3, 10, 45)},
            'disturb-pause': Disturbance(pause),
            'disturb-switch': Disturbance(partial(disconnect, rack.SERVERS + rack.WORKERS, 30)),
            'disturb-reboot': Disturbance(reboot),
            'disturb-death': Disturbance(lambda _system: rack.power_off(VICTIM), 300)}


def enter_client_network():
    """Moves only the calling thread."""
    pid = (rack.RUN / 'machines' / CLIENT / 'pid').read_text().strip()
    with open(f'/proc/{pid}/ns/net') as namespace:
        if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0):
            raise OSError(ctypes.get_errno(), 'setns')


def responds(address):
    try:
        with create_connection(address, timeout=1) as connection:
            connection.sendall(b'GET / HTTP/1.0\r\n\r\n')
            return b' 200 ' in connection.recv(4096)
    except OSError:
        return False


class Observer:
    """Sends the requests, and watches the Job's processes from the host. It does not depend on what a system reports."""

    def __init__(self, resolvers):
        self.resolvers = resolvers
        self.addresses = dict.fromkeys(resolvers, ())
        self.failures = {name: [] for name in (*resolvers, 'job')}  # The times of failed requests, and of samples without a Job.
        self.runs, self.running, self.loads = {}, set(), []  # `runs` counts the samples of each process.
        self.unsteady_at = time.time()
        self.stopped = threading.Event()
        self.requests = ThreadPoolExecutor(2 * RATE * len(resolvers), initializer=enter_client_network)
        self.threads = ThreadPoolExecutor(3)

    def __enter__(self):
        self.loops = [self.threads.submit(self._repeat, *loop) for loop in ((self._resolve, 1), (self._send, 1 / RATE), (self._sample, 1))]
        return self

    def __exit__(self, *_):
        self.stopped.set()
        for loop in self.loops:
            loop.result()
        self.threads.shutdown()
        self.requests.shutdown()

    def _repeat(self, action, period):
        due = time.time()
        while not self.stopped.wait(due - time.time()):
            action()
            due += period

    def _resolve(self):
        try:
            self.addresses = {name: resolve() for name, resolve in self.resolvers.items()}
        except (OSError, Rejected):
            pass  # The client keeps the addresses that it has.

    def _send(self):
        for name, addresses in self.addresses.items():
            self.requests.submit(self._request, name, addresses, time.time())

    def _request(self, name, addresses, sent_at):
        if not addresses or not responds(random.choice(addresses)):
            self.failures[name].append(sent_at)
            self.unsteady_at = time.time()

    def _sample(self):
        self.running = {pid for name in rack.WORKERS for pid in rack.pids_with_argument(name, 'busybox', JOB_MARK)}
        for pid in self.running:
            self.runs[pid] = self.runs.get(pid, 0) + 1
        if not self.running:
            self.failures['job'].append(time.time())
        if len(self.running) != 1:
            self.unsteady_at = time.time()
        self.loads.append(os.getloadavg()[0])

    def down_s(self, name, begun, ended):
        """Returns infinity if the workload has not recovered."""
        times = [at for at in self.failures[name] if at >= begun]
        return math.inf if times and max(times) > ended - 3 else len(times) / (1 if name == 'job' else RATE)

    def discarded_s(self):
        return sum(self.runs.values()) - max((self.runs[pid] for pid in self.running), default=0)


def await_placement(pods, apps, names):
    def is_placed(rows, name):
        return sorted(pod.node or '' for pod in rows if pod.app == apps[name]) == (rack.WORKERS if name == 'web' else [VICTIM])
    pods.wait(lambda rows: all(is_placed(rows, name) for name in names), 120 * rack.PATIENCE, 'the pods are on the intended nodes')


def start_workloads(system, pods, apps):
    """Puts a web server on each worker, and everything else on the victim. Returns the resolver of each service."""
    def serve(name):
        kind, replicas, load_s = SERVICES[name]
        return system.serve(apps[name], kind, replicas, images.server_command(load_s=load_s))

    others = set(system.workers) - {VICTIM}
    resolvers = {'web': serve('web')}
    await_placement(pods, apps, ['web'])
    for name in others:
        system.cordon(name, True)
    time.sleep(2)  # No API shows that a scheduler has seen the cordons.
    resolvers |= {name: serve(name) for name in ('model', 'stateful')}
    system.compute(apps['job'], JOB_COMMAND)
    await_placement(pods, apps, apps)
    for name in others:
        system.cordon(name, False)
    return resolvers


def measure(system, measurement, report, remark):
    inflict, age_s = MEASURES[measurement]
    title = measurement.removeprefix('disturb-')
    apps = {name: f'{name}-{title}' for name in (*SERVICES, 'job')}
    with system.watch_pods() as pods, Observer(start_workloads(system, pods, apps)) as observer:
        until(lambda: sum(observer.runs.values()) >= age_s and time.time() > observer.unsteady_at + CONTROL_S,
              age_s + 120 * rack.PATIENCE, 'all workloads are steady', 0.2)
        await_placement(pods, apps, apps)
        if observer.discarded_s():
            raise RuntimeError('the Job restarted before the disturbance')
        begun = time.time()
        inflict(system)
        observer.unsteady_at = time.time()
        while (ended := time.time()) < min(observer.unsteady_at + STEADY_S, begun + LIMIT_S):
            time.sleep(1)
    for name in apps:
        report(f'{title}_{name}_down_s', [observer.down_s(name, begun, ended)])
    report(f'{title}_job_discarded_s', [observer.discarded_s()])
    spans = [f'{name} {min(times):.1f} to {max(times):.1f} s' for name in apps
             if (times := [at - begun for at in observer.failures[name] if at >= begun])]
    remark(f'{title}: mean load {statistics.mean(observer.loads):.1f}; failures: {", ".join(spans) or "none"}')

    if title == 'death':
        power_on(system)
    until(lambda: system.ready_nodes() >= set(system.workers), 120 * rack.PATIENCE, 'all workers are ready', 1)
    for name, app in apps.items():
        system.remove(app, SERVICES[name].kind if name in SERVICES else 'Job')
    until(lambda: not rack.workload_processes(system.workers), 120 * rack.PATIENCE, 'the processes are gone', 1)
