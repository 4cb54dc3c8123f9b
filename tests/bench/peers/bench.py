"""bench.py SYSTEM [MEASURE...]: starts a system on the machines that run.sh created, and measures it.
Durations are those that an API client sees, from sending the request to receiving the final watch event."""
import itertools
import json
import os
import queue
import shlex
import shutil
import statistics
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import costs
import disturbances
import images
import lived_in
import rack
from client import CLIENTS, Rejected, in_parallel, until
from kube import QPS, Kubernetes, Shoal, ShoalMajority
from nomad import DRIVER, Nomad
from rack import PATIENCE
from swarm import Swarm

PODS, JOBS, OBJECTS = (int(os.environ.get('BENCH_' + name, usual)) for name, usual in (('PODS', 100), ('JOBS', 200), ('OBJECTS', 5000)))
VALUE = 'x' * 200
NAME = sys.argv[1]
system = {'shoal': Shoal, 'shoal-majority': ShoalMajority, 'kubernetes': Kubernetes, 'nomad': Nomad, 'swarm': Swarm}[NAME]()
serial = itertools.count(1)
LIVED_IN = 'lived-in' in sys.argv
other_processes = 0  # Those in the pods of the lived-in state.


def remark(text):
    print(f'# {NAME}: {text}', flush=True)


def report(measure, values):
    def text(value):
        return f'{value:.0f}' if value >= 1000 else f'{value:.4g}'
    marks = ['not comparable'] if measure.startswith('list_') and not system.lists_are_complete else []
    print(f'{NAME}.{"lived_in_" * LIVED_IN}{measure}', *(text(pick(values)) for pick in (statistics.median, min, max)), *marks, sep='\t', flush=True)


def report_all(series):
    for measure, values in series.items():
        report(measure, values)


def trials(most, seconds):
    """Yields three trials, and more while the time budget allows."""
    begun = time.time()
    for done in range(min(most, int(os.environ.get('BENCH_TRIALS', most)))):
        if done >= 3 and (time.time() - begun) * (done + 1) / done > seconds * PATIENCE:
            return
        yield done


def cpu():
    return rack.cpu_seconds(system.roles)


def calm(seconds=6):
    """Waits until the machines use less than 20% of a core, so that one trial does not slow down the next."""
    end = time.time() + seconds
    while time.time() < end:
        before = cpu()
        time.sleep(0.3)
        if cpu() - before < 0.06:
            return


def ready(pods, app):
    return [pod for pod in pods if pod.app == app and pod.ready]


def start(pods, count, **how):
    """Returns the name, the seconds until all pods were ready, and the CPU time that all machines used."""
    app = f'web{next(serial)}'
    used, begun = cpu(), time.time()
    system.deploy(app, count, **how)
    ended = pods.wait(lambda rows: len(ready(rows, app)) >= count, (60 + 2 * count) * PATIENCE, f'{count} pods are Ready')
    return app, ended - begun, cpu() - used


def stop(pods, app):
    """Returns the seconds until the pods are gone from both the API and the machines."""
    begun = time.time()
    system.remove(app)
    pods.wait(lambda rows: not any(pod.app == app for pod in rows), 180 * PATIENCE, 'the pods are gone')
    until(lambda: rack.workload_processes(system.workers) <= other_processes, 60 * PATIENCE, 'their processes are gone', 0.05)
    took = time.time() - begun
    calm()
    return took


def check_page(pods, app, version=1):
    """Verifies that a ready pod serves requests. This is not timed."""
    pod = ready(pods.now(), app)[-1]
    page = rack.call('machine_exec', pod.node, 'curl', '-sS', '-m', '5', '--retry', '5', '--retry-connrefused', '--retry-delay', '1',
                     '--stderr', '/dev/null', f'http://{system.page_address(pod)}/')
    if page != f'version {version}\n':
        raise RuntimeError(f'a ready pod serves {page!r}')


def await_nodes():
    until(lambda: system.ready_nodes() >= set(system.workers), 120 * PATIENCE, 'all workers are ready', 0.05)
    until(lambda: all(map(rack.booted, system.roles)), 60 * PATIENCE, 'all machines have the image')


def weigh(title, rest, seconds):
    time.sleep(rest)
    before, begun = {name: rack.cpu_seconds([name]) for name in system.roles}, time.time()
    time.sleep(seconds)
    share = {name: 100 * (rack.cpu_seconds([name]) - used) / (time.time() - begun) for name, used in before.items()}
    memory = {name: rack.memory(name) for name in system.roles}
    pss, anonymous, count = (sum((one[part] for one in memory.values()), Counter()) for part in range(3))
    report(f'{title}_pss_cluster_mb', [pss.total()])
    report(f'{title}_anonymous_cluster_mb', [anonymous.total()])
    report(f'{title}_pss_worker_mb', [memory[name][0].total() for name in system.workers])
    report(f'{title}_cpu_cluster_percent', [sum(share.values())])
    report(f'{title}_cpu_worker_percent', [share[name] for name in system.workers])
    remark(f'{title}, PSS in MB: ' + ', '.join(f'{count[program]} x {program} {size:.0f}' for program, size in pss.most_common()))


def time_list(path, expected, most=10):
    times = []
    with system.connect() as connection:
        for _ in trials(most, 4):
            begun = time.perf_counter()
            data = connection.raw('GET', path)
            times.append(1000 * (connection.received_at - begun))
    if (listed := len(system.items(json.loads(data)))) < expected:
        raise RuntimeError(f'{path} lists {listed} of {expected}')
    remark(f'{path.partition("?")[0]}: {listed} items, {len(data) / 1e6:.2f} MB')
    return times


# --- measurements -------------------------------------------------------------------------------------------------------------

def measure_up():
    begun = time.time()
    for name, role in system.roles.items():
        rack.boot(name, role)
    until(system.open, 120 * PATIENCE, 'the API responds', 0.05)
    await_nodes()
    with system.watch_pods() as pods:
        app, _, _ = start(pods, 1)
        if not LIVED_IN:
            report('up_to_first_pod_s', [time.time() - begun])
        check_page(pods, app)
        stop(pods, app)


def measure_lived_in():
    global other_processes
    lived_in.create(system, remark)
    calm(15)
    other_processes = rack.workload_processes(system.workers)
    # As in fill_and_list, Kubernetes responds from its cache.
    report('list_deployments_ms', time_list(lived_in.path('deployments') + '?resourceVersion=0' * (NAME == 'kubernetes'), lived_in.APPS))


def measure_cost(name):
    for figure in costs.measure(system, name):
        report(*figure)


def measure_idle():
    weigh('idle', 10, 15)


def measure_apply(count, most, seconds, with_weight=False):
    series = {f'apply_{count}_s': [], f'apply_{count}_cpu_s': [], f'delete_{count}_s': []}
    with system.watch_pods() as pods:
        for trial in trials(most, seconds):
            app, *figures = start(pods, count)
            if with_weight and trial == 0:
                remark(f'{count} pods by machine: {dict(sorted(Counter(pod.node for pod in ready(pods.now(), app)).items()))}')
                check_page(pods, app)
                weigh(f'with_{count}', 5, 10)
                report(f'list_{count}_running_pods_ms', time_list(system.pods_path, count))
            for values, figure in zip(series.values(), (*figures, stop(pods, app))):
                values.append(figure)
    report_all(series)


def measure_roll():
    for measure, one_by_one, most, seconds in (('roll_10_s', False, 5, 12), ('roll_10_one_by_one_s', True, 5, 12)):
        times = []
        with system.watch_pods() as pods:
            app, _, _ = start(pods, 10, one_by_one=one_by_one)
            for trial in trials(most, seconds):
                calm()
                old, version, begun = {pod.key for pod in pods.now()}, 2 - trial % 2, time.time()
                system.deploy(app, 10, version, one_by_one, exists=True)
                times.append(pods.wait(lambda rows: [pod.key in old for pod in ready(rows, app)] == [False] * 10, 120 * PATIENCE,
                                       'ten new pods are Ready, and no old one') - begun)
                pods.wait(lambda rows: sum(pod.app == app for pod in rows) == 10, 60 * PATIENCE, 'the old pods are gone')
            check_page(pods, app, version)
            stop(pods, app)
        report(measure, times)


def measure_jobs():
    series = {f'jobs_{JOBS}_s': [], f'jobs_{JOBS}_cpu_s': []}
    for _ in trials(3, 25):
        prefix = f'job{next(serial)}-'
        names = [f'{prefix}{number}' for number in range(JOBS)]
        with system.watch_jobs() as complete:
            used, begun = cpu(), time.time()
            in_parallel(system.connect, system.submit_job, names)
            ended = complete.wait(lambda rows: sum(name.startswith(prefix) for name in rows) == JOBS, (60 + JOBS) * PATIENCE, 'all Jobs are complete')
        for values, figure in zip(series.values(), (ended - begun, cpu() - used)):
            values.append(figure)
        system.remove_jobs(names)
        calm(10)
    report_all(series)


def measure_death():
    times = []
    for _ in trials(5, 40):
        with system.watch_pods() as pods:
            app, _, _ = start(pods, 10)
            time.sleep(2)
            (victim, lost), = Counter(pod.node for pod in ready(pods.now(), app) if pod.node != system.node).most_common(1)
            begun = rack.power_off(victim)
            times.append(pods.wait(lambda rows: sum(pod.node != victim for pod in ready(rows, app)) >= 10, 480, 'ten pods are Ready elsewhere') - begun)
            remark(f'{victim} died with {lost} of 10 pods: {times[-1]:.2f} s')
            rack.call('machine_power_on', victim)
            rack.boot(victim, system.roles[victim])
            await_nodes()
            stop(pods, app)
    report('death_to_ready_s', times)


def watch_delays(node, pause):
    """Measures the delay from sending a write until a watcher on `node` receives it."""
    name, heard, delays = f'watched{next(serial)}', queue.Queue(), []

    def listen(connection, revision):
        try:
            for value in system.watch_object(connection, name, revision):
                heard.put((value, time.perf_counter()))
        except (OSError, ValueError):
            pass  # closed below

    with system.connect() as writer, system.connect(node) as watcher:
        revision = system.write_object(writer, name, 'first')
        threading.Thread(target=listen, args=(watcher, revision), daemon=True).start()
        heard.get(timeout=10)
        for number in range(60):
            time.sleep(pause * (1 + number % 7 / 10))
            begun = time.perf_counter()
            revision = system.write_object(writer, name, str(number), revision)
            while (event := heard.get(timeout=10))[0] != str(number):
                pass
            delays.append(1000 * (event[1] - begun))
    return delays


def writes_a_second(clients, seconds=1):
    def write(name):
        with system.connect() as connection:
            revision, count = system.write_object(connection, name, VALUE), 0
            gate.wait(30)
            begun = time.perf_counter()
            while (took := time.perf_counter() - begun) < seconds:
                revision, count = system.write_object(connection, name, f'{count}{VALUE}', revision), count + 1
            return count / took
    gate = threading.Barrier(clients)
    with ThreadPoolExecutor(clients) as pool:
        return sum(pool.map(write, [f'written{next(serial)}' for _ in range(clients)]))


def time_gets():
    times = []
    with system.connect() as connection:
        system.write_object(connection, 'one', VALUE)
        for _ in range(1000):
            begun = time.perf_counter()
            connection.raw('GET', system.object_path('one'))
            times.append(1000 * (time.perf_counter() - begun))
    return times


def check_conflict():
    with system.connect() as connection:
        stale = system.write_object(connection, 'contested', 'first')
        system.write_object(connection, 'contested', VALUE, stale)
        try:
            system.write_object(connection, 'contested', 'late', stale)
            raise RuntimeError('a write with a stale revision was accepted')
        except Rejected as refusal:
            if refusal.status != 409:
                raise


def measure_api():
    rack.await_stable_membership()
    report('get_ms', time_gets())
    if not system.updates_objects:
        return
    check_conflict()
    for clients in (1, CLIENTS):
        report(f'conditional_writes_{clients}_clients_per_s', [writes_a_second(clients) for _ in trials(5, 8)])
    calm()
    report('watch_ms', watch_delays(system.node, 0.03))
    report('watch_in_a_burst_ms', watch_delays(system.node, 0.002))
    if system.other_node:
        report('watch_at_another_member_ms', watch_delays(system.other_node, 0.03))


def fill_and_list(what, make, path):
    begun = time.time()
    in_parallel(system.connect, make, [f'many-{number}' for number in range(OBJECTS)])
    report(f'create_{what}_per_s', [OBJECTS / (time.time() - begun)])
    calm()
    report(f'list_{OBJECTS}_{what}_ms', time_list(path, OBJECTS))
    if NAME == 'kubernetes':
        # With etcd 3.4.31 or later, every list is served from this cache.
        report(f'list_{OBJECTS}_{what}_from_cache_ms', time_list(path + '?resourceVersion=0', OBJECTS))
    report(f'with_{OBJECTS}_{what}_pss_cluster_mb', [sum(rack.memory(name)[0].total() for name in system.roles)])


def measure_list():
    fill_and_list('objects', lambda connection, name: system.write_object(connection, name, VALUE), system.objects_path)


def measure_pods():
    if system.make_waiting_pod:
        fill_and_list('waiting_pods', system.make_waiting_pod, system.pods_path)


def measure_hold():
    """Keeps the cluster running for inspection or profiling."""
    remark(f'runs until {rack.RUN}/hold is removed, for at most an hour')
    (rack.RUN / 'hold').touch()
    until(lambda: not (rack.RUN / 'hold').exists(), 3600, 'the end of the hold', 0.5)


# The order matters: api, list and pods do not delete their objects. Only some systems lose nodes, and that
# slows their writes for a while, so api comes first.
USUAL = {'idle': measure_idle, 'apply1': lambda: measure_apply(1, 9, 10), 'apply10': lambda: measure_apply(10, 5, 12),
         'apply100': lambda: measure_apply(PODS, 3, 60, with_weight=True), 'roll': measure_roll, 'jobs': measure_jobs,
         'api': measure_api, 'death': measure_death, 'list': measure_list, 'pods': measure_pods}
USUAL_LIVED_IN = {'idle', 'apply1', 'apply10', 'api'}
MEASURES = {'up': measure_up, 'lived-in': measure_lived_in, **USUAL, **{name: partial(measure_cost, name) for name in costs.MEASURES},
            **{name: partial(disturbances.measure, system, name, report, remark) for name in disturbances.MEASURES},
            'hold': measure_hold}


def main():
    begun = time.time()
    wanted = set(sys.argv[2:])
    if wanted <= {'lived-in'}:
        wanted |= USUAL_LIVED_IN if LIVED_IN else set(USUAL) - ({'death'} if NAME == 'kubernetes' else set())
    shutil.copy(rack.HERE / 'boot.sh', rack.SHARED)
    settings = {'SHOAL_AGENT_FLAGS': os.environ.get('SHOAL_AGENT_FLAGS', ''), 'KUBE_QPS': QPS, 'NOMAD_DRIVER': DRIVER,
                'SERVERS': ' '.join(rack.SERVERS)}
    (rack.SHARED / 'settings').write_text(''.join(f'{name}={shlex.quote(value)}\n' for name, value in settings.items()))
    images.write_web(rack.SHARED / 'web.tar', rack.find('busybox'))
    remark(system.prepare())
    remark(f'{os.cpu_count()} cores, load {os.getloadavg()[0]:.1f} before the start')
    took, status = {}, 0
    for name, measure in MEASURES.items():
        if name == 'up' or name in wanted:
            since = time.time()
            try:
                if name != 'up':
                    until(system.open, 60 * PATIENCE, 'there is a leader', 0.2)  # It may have changed under load.
                measure()
            except Exception as error:
                remark(f'FAILED in {name}: {error!r}')
                for machine in system.roles:
                    tail = (rack.RUN / 'machines' / machine / 'log/boot.log').read_text(errors='replace').splitlines()[-8:]
                    print(*(f'{machine}: {line[:300]}' for line in tail), sep='\n', file=sys.stderr)
                status = 1
                if name not in costs.MEASURES:
                    break  # Leftover pods would distort the remaining measurements.
            took[name] = time.time() - since
    remark(f'took {time.time() - begun:.0f} s: ' + ', '.join(f'{name} {seconds:.0f}' for name, seconds in took.items()))
    return status


if __name__ == '__main__':
    sys.exit(main())
