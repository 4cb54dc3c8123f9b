"""Describes what the containers and the user of a session see. An outcome maps "SUBJECT ASPECT [DETAIL]" to a value, and
has no entry for what is absent. README.md lists the aspects."""
import os
import time
from collections import Counter, defaultdict

import network
from probes import read_tree
from project import GUEST_PORT, HOST_PORT_DIGIT, PORT
from sequence import PROJECTS

NAMES = 'db web worker extra api www my_api'.split()
CONTAINER_NAMES = [project + name for project in PROJECTS for name in NAMES[:4]]
MOUNT_POINTS = '/data /cache /common /ext /anon /app /sub /conf /app.ini /empty /missing'.split()
PUBLISHED_DIGITS = '12345'
SECOND_ATTEMPT_S = 2


def identities(session, pages):
    """Names the services that have responded. One of another session is in another namespace or project."""
    found = {f'{name.partition("/")[0][-1]}/{name.partition("/")[2]}' if case == session.case else 'foreign' for case, name in map(str.split, pages)}
    return ' '.join(sorted(found))


def published_ports(session, project):
    return {int(session.ports_of(project) + digit): f'{project}{digit}' for digit in PUBLISHED_DIGITS if digit in session.words}


def files(probe):
    mounts = probe.mount_points(MOUNT_POINTS)
    seen = {f'mount {point}': mode for point, mode in mounts.items()}
    for point in [*mounts, '/tmp/own']:
        seen |= {f'file {path}': value for path, value in read_tree(probe.root + point, point).items() if (path, value) != (point, 'directory')}
    return seen


def connections(session, probe, addresses):
    """`addresses` are those of the other containers."""
    if probe.environment['PORT'] not in (str(PORT), str(GUEST_PORT)):
        ports = published_ports(session, probe.project) | {int(session.ports_of(probe.project) + str(HOST_PORT_DIGIT)): 'own'}
        with network.inside(probe.pid):
            pages = network.identify(('127.0.0.1', port) for port in ports)
        return {f'localhost {ports[port]}': identities(session, [page]) for (_, port), page in pages.items()}
    ports = [PORT, GUEST_PORT] if 'net' in session.words else [PORT]
    names = {name: name for name in NAMES if name in session.words} | {name: session.prefix + name for name in CONTAINER_NAMES if name in session.words}
    hosts, resolv_conf = probe.read('/etc/hosts'), probe.read('/etc/resolv.conf')
    with network.inside(probe.pid):
        found = {f'name {name}': network.resolve(hosts, resolv_conf, full) for name, full in names.items()}
        found |= {f'resolver {name}': network.query(network.DOCKER_RESOLVER, full) for name, full in names.items()}
        found |= {'localhost': ['127.0.0.1']}
        pages = network.identify({(address, port) for group in [*found.values(), addresses] for address in group for port in ports})
        # Docker stops isolating its networks for a moment whenever it creates one.
        if unnamed := [endpoint for endpoint in pages if not any(endpoint[0] in group for group in found.values())]:
            time.sleep(SECOND_ATTEMPT_S)
            pages = {endpoint: page for endpoint, page in pages.items() if endpoint not in unnamed} | network.identify(unnamed)

    def reached(group):
        return identities(session, (page for (address, _), page in pages.items() if address in group))
    return {key: reached(group) or 'unreachable' for key, group in found.items() if group} | {
        f'reaches {name}': True for name in reached(addresses).split() if name != probe.name}


def containers(session, probes):
    """If the replicas of a service differ, the value lists all variants."""
    addresses = {probe: probe.addresses() for probe in session.running() if probe.environment['PORT'] == str(PORT) and not probe.is_one_off}
    views = defaultdict(list)
    for probe in probes:
        others = set().union(*addresses.values()) - probe.addresses()
        views[probe.name + '+run' * probe.is_one_off].append({
            **{f'env {name}': probe.environment.get(name) for name in ('MODE', 'VALUE')}, 'user': probe.user(),
            'workdir': os.readlink(f'/proc/{probe.pid}/cwd'), 'reused': probe.is_restarted or None,
            **files(probe), **connections(session, probe, others)})
    seen = {}
    for subject, replicas in views.items():
        for key in set().union(*replicas):
            values = {view.get(key) for view in replicas}
            seen[f'{subject} {key}'] = values.pop() if len(values) == 1 else ' | '.join(sorted(map(str, values)))
    return seen


def everything(session, probes):
    seen = containers(session, probes) | {f'{name} running': count for name, count in Counter(probe.name for probe in probes).items()}
    ports = {port: name for project in session.model.directories for port, name in published_ports(session, project).items()}
    pages = network.identify((address, port) for address in session.engine.addresses for port in ports)
    for port, name in ports.items():
        by_node = {identities(session, filter(None, [pages.get((address, port))])) for address in session.engine.addresses}
        seen[f'{name[0]} port {name[1]}'] = ' | '.join(sorted(by_node))
    for directory in session.model.files:
        tree = read_tree(session.directory / 'projects' / directory, '')
        seen |= {f'{directory} local {path[1:]}': value for path, value in tree.items() if path not in ('', '/compose.yaml', '/.env')}
    return seen
