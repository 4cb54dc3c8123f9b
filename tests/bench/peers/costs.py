"""Measures what changes cost Shoal in CPU time, memory and traffic, for tests/release/lived-in.
Each measurement yields pairs of a name and its values."""
import contextlib
import os
import re
import signal
import subprocess
import threading
import time
from pathlib import Path

import lived_in
import rack
from client import Connection, until
from kube import MERGE
from lived_in import deployment_spec, path, post
from rack import PATIENCE

WRITES = 20
VICTIM = 'm4'
agents = {}  # The PID of each running agent, by machine.


def _trials(most):
    return range(min(most, int(os.environ.get('BENCH_TRIALS', most))))


def _track(name):
    agents[name] = until(lambda: rack.agent_pid(name), 30 * PATIENCE, f'an agent runs on {name}')


def _cpu_ms():
    return 1000 * sum(time.clock_gettime(~pid << 3 | 2) for pid in agents.values())  # clock_getcpuclockid(3)


def _settle():
    """Waits until the agents use less than 5% of a core, so that deferred work counts toward its cause."""
    for _ in range(30):
        before = _cpu_ms()
        time.sleep(0.3)
        if _cpu_ms() - before < 15:
            return


def _local(name):
    """Connects without using the network, whose traffic is measured."""
    return Connection(f'/proc/{agents[name]}/root/run/shoal/shoal.sock')


def _await_same_state():
    def digest(name):
        with _local(name) as connection:
            return connection.ask('GET', '/shoal/v1/gossip')['digest']
    until(lambda: len(set(map(digest, agents))) == 1, 600 * PATIENCE, 'all nodes have the same state', 0.5)
    _settle()


@contextlib.contextmanager
def _profile(name):
    directory = os.environ.get('BENCH_PERF')
    if directory:
        perf = subprocess.Popen(['perf', 'record', '-qg', '-o', f'{directory}/{name}.data', '-p', ','.join(map(str, agents.values()))])
        time.sleep(1)
    try:
        yield
    finally:
        if directory:
            perf.send_signal(signal.SIGINT)
            perf.wait()


class Costs(dict):
    @contextlib.contextmanager
    def of(self, name, count=1):
        """Records the CPU time of the agents, and that of all processes on their nodes. Idle usage is not subtracted."""
        with _profile(name):
            own, whole = _cpu_ms(), rack.cpu_seconds(agents)
            yield
            _settle()
            self.setdefault(f'{name}_agents_cpu_ms', []).append((_cpu_ms() - own) / count)
            self.setdefault(f'{name}_nodes_cpu_ms', []).append(1000 * (rack.cpu_seconds(agents) - whole) / count)


def _await_ready(pods, app, count, nodes):
    pods.wait(lambda rows: sum(pod.app == app and pod.ready and pod.node in nodes for pod in rows) == count, 120 * PATIENCE,
              f'{count} pods of {app} are Ready on {nodes}')


def _remove(system, pods, app, exposed=False):
    system.remove(app)
    for resource in lived_in.network_specs('default', app) if exposed else ():
        system.ask('DELETE', path(resource, 'default', app))
    pods.wait(lambda rows: not any(pod.app == app for pod in rows), 120 * PATIENCE, 'the pods are gone')


def starts(system):
    """Adds one pod at a time to a Deployment on m2, first without and then with a Service, an Ingress and a policy."""
    costs = Costs()
    with system.watch_pods() as pods, system.connect() as connection:
        for app in ('plain', 'exposed'):
            post(connection, 'deployments', 'default', app, spec=deployment_spec(app, 1, system.node))
            if app == 'exposed':
                lived_in.expose(connection, 'default', app)
            _await_ready(pods, app, 1, [system.node])
            _settle()
            for trial in _trials(9):
                with costs.of(f'start_{app}'):
                    connection.raw('PATCH', path('deployments', 'default', app), {'spec': {'replicas': trial + 2}}, MERGE)
                    _await_ready(pods, app, trial + 2, [system.node])
            _remove(system, pods, app, app == 'exposed')
    yield from costs.items()


def _patches(app, number):
    return {'configmaps': {'data': {'value': str(number)}}, 'secrets': {'stringData': {'value': str(number)}},
            'deployments': {'metadata': {'labels': {'value': str(number)}}},
            **{resource: {'spec': spec} for resource, spec in lived_in.network_specs('default', app, 9000 + number).items()}}


def writes(system):
    """Changes each object of an application with one pod. The pause keeps the agents from combining the writes."""
    costs, app = Costs(), 'written'
    with system.watch_pods() as pods, system.connect() as connection:
        for resource in ('configmaps', 'secrets'):
            post(connection, resource, 'default', app)
        post(connection, 'deployments', 'default', app, spec=deployment_spec(app, 1, system.node))
        lived_in.expose(connection, 'default', app)
        _await_ready(pods, app, 1, [system.node])
        rack.await_stable_membership()
        _settle()
        for trial in _trials(3):
            for resource in _patches(app, 0):
                with costs.of(f'write_{resource}', WRITES):
                    for number in range(trial * WRITES, (trial + 1) * WRITES):
                        connection.raw('PATCH', path(resource, 'default', app), _patches(app, number)[resource], MERGE)
                        time.sleep(0.05)
        _remove(system, pods, app, exposed=True)
    yield from costs.items()


def status(system):
    """Creates an object before each call, so that no call can repeat the previous response."""
    costs = Costs()
    for trial in _trials(5):
        system.deploy(f'status{trial}', 0)
        _settle()
        with costs.of('status'):
            rack.call('machine_exec', system.node, '/var/lib/shoal/bin/shoal', 'status')
        system.remove(f'status{trial}')
    yield from costs.items()


def healing(system):
    """Powers off a node with ten pods, and measures the others. Set BENCH_POD_NODE, so that it has no more than those."""
    costs, survivors = Costs(), [name for name in system.workers if name != VICTIM]

    def cordon(value):
        for name in survivors:
            system.ask('PATCH', f'/api/v1/nodes/{name}', {'spec': {'unschedulable': value}}, MERGE)
        _await_same_state()

    with system.watch_pods() as pods:
        for app in (f'healed{trial}' for trial in _trials(3)):
            cordon(True)
            system.deploy(app, 10)
            _await_ready(pods, app, 10, [VICTIM])
            cordon(False)
            del agents[VICTIM]
            with costs.of('heal_10'):
                rack.power_off(VICTIM)
                _await_ready(pods, app, 10, survivors)
            rack.call('machine_power_on', VICTIM)
            rack.boot(VICTIM, system.roles[VICTIM])
            _track(VICTIM)
            until(lambda: rack.booted(VICTIM) and VICTIM in system.ready_nodes(), 120 * PATIENCE, 'the node is back', 0.2)
            _remove(system, pods, app)
    yield from costs.items()


def _traffic(name):
    """Returns the bytes that the machine has sent and received, with their headers."""
    counters = re.search(f'port-{name}:(.*)', Path('/proc/net/dev').read_text())[1].split()
    return int(counters[0]) + int(counters[8])


def _start_joiner(name):
    rack.boot(name, 'shoal_joiner')
    _track(name)


def _disconnect(name):
    rack.call('machine_link_down', name)
    time.sleep(10)
    rack.call('machine_link_up', name)


def _kill(name):
    os.kill(pid := agents.pop(name), signal.SIGKILL)
    until(lambda: not os.path.exists(f'/proc/{pid}'), 30 * PATIENCE, 'the agent has exited')
    _start_joiner(name)


def joins(system):
    """Adds three nodes, and interrupts two of them halfway. Their links need five seconds for the state."""
    with _local(system.node) as connection:
        size = float(re.search(rb'(?m)^shoal_records_bytes (.*)', connection.raw('GET', '/metrics'))[1])
    yield 'state_mb', [size / 1e6]
    for title, name, interrupt in (('join', 'm1', None), ('join_disconnected', 'm5', _disconnect), ('join_killed', 'm6', _kill)):
        rack.install(name, ['shoal'])
        subprocess.run(f'tc qdisc add dev port-{name} root tbf rate {size / 5:.0f}bps burst 256k latency 50ms'.split(), check=True)
        before, begun = _traffic(name), time.time()
        _start_joiner(name)
        if interrupt:
            until(lambda: _traffic(name) - before > size / 2, 600 * PATIENCE, 'half of the state has arrived')
            interrupt(name)
        _await_same_state()
        yield f'{title}_s', [time.time() - begun]
        until(lambda: name in system.ready_nodes(), 120 * PATIENCE, 'the new node is ready', 0.5)
        # Data that is still on its way counts too.
        total = 0
        while _traffic(name) - total > max(size / 100, 50_000) and time.time() < begun + 600 * PATIENCE:
            total = _traffic(name)
            time.sleep(1)
        yield f'{title}_mb', [(_traffic(name) - before) / 1e6]


def _anonymous_mb(pid):
    with contextlib.suppress(OSError):
        if found := re.search(r'RssAnon:\s*(\d+)', Path(f'/proc/{pid}/status').read_text()):
            return int(found[1]) * 1024 / 1e6
    return 0  # The agent has just been killed.


def measure(system, name):
    """Runs one measurement, and also yields the highest anonymous memory of any agent while it ran."""
    samples, done = [0], threading.Event()

    def sample():
        while not done.wait(0.2):
            samples.extend(map(_anonymous_mb, list(agents.values())))

    for machine in system.workers:
        _track(machine)
    _await_same_state()
    threading.Thread(target=sample, daemon=True).start()
    try:
        yield from MEASURES[name](system)
    finally:
        done.set()
    yield f'{name.removeprefix("cost-")}_peak_anonymous_mb', [max(samples)]


MEASURES = {'cost-start': starts, 'cost-status': status, 'cost-write': writes, 'cost-heal': healing, 'cost-join': joins}
