"""The faults. Each is a generator: it injects the fault, yields, and then repairs it as an operator would."""
import os
import subprocess

import journal
import state_file
from cluster import MANIFEST, RECOVERY_S
from node import machines

DAY_S = 86400
CLOCK_ERRORS_S = (600, 2 * DAY_S, 40 * DAY_S, 3 * 365 * DAY_S, 20 * 365 * DAY_S)
PAGE_BYTES = 4096
CLONE_RUNS_S = 8
REPAIR = ('admin', 'state', 'repair')


def intact(cluster):
    return [node for node in cluster.running() if not node.fault]


def mark(nodes, fault):
    for node in nodes:
        node.fault = fault
    if fault:
        journal.detail(f'{fault}: {" ".join(map(str, nodes))}')


def power_cut(cluster, random, victims=None, is_slow=True):
    nodes = intact(cluster)
    victims = victims or (nodes if random.random() < 0.15 else [cluster.pick(random, nodes)])
    is_total = set(victims) == set(cluster.members())
    if is_total:
        cluster.copies.forbid_loss('a power cut of the whole cluster')
    mark(victims, 'off')
    for node in victims:
        node.power_off()
    yield
    # After a total power cut, the database's node is slow to boot.
    for node in sorted(random.sample(victims, len(victims)), key=lambda node: is_total and node is cluster.client.node):
        if is_total and is_slow:
            cluster.invite_failover(node)
        node.power_on()
        node.start_agent()
    mark(victims, None)


def blackout(cluster, random):
    yield from power_cut(cluster, random, cluster.members())


def partition(cluster, random, victims=None):
    nodes = intact(cluster)
    side = victims or [cluster.pick(random, nodes)]
    if not victims and len(nodes) > 2 and random.random() < 0.4:
        side.append(random.choice([node for node in nodes if node not in side]))
    mark(side, 'partitioned')
    machines('machines_part', *side)
    yield
    machines('machines_join', *side)
    mark(side, None)


def full_disk(cluster, random, node=None):
    node = node or cluster.pick(random, intact(cluster))
    mark([node], 'disk full')
    with open(node.data / 'ballast', 'wb') as file:
        size = 0
        for chunk in (64 << 20, 1 << 20, PAGE_BYTES):
            try:
                while True:
                    os.posix_fallocate(file.fileno(), size, chunk)
                    size += chunk
            except OSError:
                pass
    yield
    (node.data / 'ballast').unlink(missing_ok=True)
    mark([node], None)


def failed_disk(cluster, random, node=None):
    """The disk returns errors until the node's next boot."""
    node = node or cluster.pick(random, intact(cluster))
    mark([node], 'disk returns errors')
    node.disk.fail()
    if not cluster.faults:
        journal.expect(f'{node} stops being Ready after its disk has failed',
                       lambda: not any(cluster.is_ready(node, via) for via in cluster.running()), RECOVERY_S)
    yield
    if node.disk.has_failed:
        node.power_off()
        node.power_on()
        node.start_agent()
    mark([node], None)


def clock_jump(cluster, random):
    node = cluster.pick(random, intact(cluster))
    error_s = random.choice(CLOCK_ERRORS_S) * random.choice((-1, 1))
    mark([node], f'clock off by {error_s:+} s')
    node.set_clock(cluster.clock_offset_s + error_s)
    yield
    node.set_clock(cluster.clock_offset_s)
    mark([node], None)


def _expect_refusal(node):
    """Boots a node whose state file has lost its identity. Its agent must exit and name the remedy."""
    node.power_on()
    has_started = node.start_agent()
    node.stop_agent()
    advice = node.agent_output()
    journal.detail(advice[-600:])
    if has_started or 'damaged' not in advice or 'shoal admin state' not in advice:
        raise journal.Failure(f'the agent of {node} does not say how to repair its state file')


def damaged_record(cluster, random, wanted=None):
    """One bit flips in any record of the state file, or in the object with the wanted key."""
    is_alone = len(cluster.members()) == 1
    node = cluster.pick(random, cluster.members() if is_alone else cluster.replaceable())
    node.power_off()
    with open(node.data / 'state.mdb', 'r+b') as file:
        data = file.read()
        tables = state_file.tables(data)
        table = 'objects' if wanted or random.random() < 0.5 else random.choice(list(tables))
        key, value = random.choice([record for record in tables[table] if wanted in (None, record[0])])
        offset = file.seek(random.choice(value))
        file.write(bytes([data[offset] ^ 1 << random.randrange(8)]))
    mark([node], f'state record {key} in {table} damaged')
    cluster.lose_state(node)
    node.power_on()
    if not node.start_agent():
        raise journal.Failure(f'{node} does not repair its state file: {node.agent_output()[-600:]}')
    yield
    if is_alone or table == 'registers':  # No peer may have what it has lost.
        node.stop_agent()
        result = node.shoal(*REPAIR, '--accept-loss')
        if not result.ok or not node.start_agent():
            raise journal.Failure(f'{node} does not start after its loss was accepted: {result.output}')
    if is_alone:
        cluster.copies.forget_epochs()
        cluster.chores.append((('apply', '-f', MANIFEST), None))
    (node.data / 'damage-report').unlink(missing_ok=True)
    mark([node], None)


def damaged_pvc(cluster, random):
    yield from damaged_record(cluster, random, b'persistentvolumeclaims/default/data')


def damaged_state(cluster, random):
    node = cluster.pick(random, cluster.replaceable())
    path = node.data / 'state.mdb'
    damage = random.choice(('truncated', 'header overwritten', 'data overwritten'))
    mark([node], f'state file {damage}')
    node.power_off()
    with open(path, 'r+b') as file:
        if damage == 'truncated':
            file.truncate(3 * PAGE_BYTES)
        elif damage == 'header overwritten':
            file.write(random.randbytes(2 * PAGE_BYTES))
        else:
            file.seek(2 * PAGE_BYTES)
            file.write(random.randbytes(path.stat().st_size - 2 * PAGE_BYTES))
    cluster.lose_state(node)
    _expect_refusal(node)
    yield
    path.rename(node.data / 'state.mdb.damaged')
    mark([node], None)
    cluster.join(node)


def cloned_disk(cluster, random):
    """Boots a copy of a running node's disk. It never yields, because its original must stay reachable."""
    original, clone = cluster.pick(random, cluster.healthy()), cluster.spare
    journal.detail(f'{clone} boots a copy of the disk of {original}')
    # Files come and go during the copy, so cp may complain.
    subprocess.run(['cp', '-a', f'{original.data}/.', clone.data], stderr=subprocess.DEVNULL)
    subprocess.run(['cp', '-a', f'{original.config}/.', clone.config], check=True)
    clone.version = original.version
    clone.power_on()
    for _ in range(2):  # The second start is that of its service manager.
        clone.start_agent(original.flags + (['--name', original.name] if random.random() < 0.5 else []))
        journal.wait(CLONE_RUNS_S / 2, lambda: not clone.agent_runs())
        clone.stop_agent()
    journal.detail(clone.agent_output()[-600:])
    clone.power_off()
    clone.erase()
    if not original.agent_runs():
        raise journal.Failure(f'the clone stopped the agent of {original}: {original.agent_output()[-300:]}')
