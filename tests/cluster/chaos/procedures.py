"""The procedures described in docs/how-to. A fault may be active while one runs."""
import concurrent.futures
import datetime
import re
import time

import faults
import journal
from cluster import FAILOVER_S, MANIFEST, RECOVERY_S, SHARED

TIMEOUT = ('--timeout', '20s')
STORAGE, PASSWORD = SHARED / 'storage', ('--password-file', SHARED / 'password')
RESTORE = ('restore', '--backup', 'latest', '-A', '--storage', STORAGE, *PASSWORD)


def _attempt(cluster, node, *words):
    """Runs a command that a fault may prevent. Without a fault it must succeed. Returns its last result."""
    deadline = time.monotonic() + RECOVERY_S
    while True:
        result = node.shoal(*words)
        if not result.ok and '--move-volumes' in result.output and '--move-volumes' not in words:
            words += ('--move-volumes',)
        elif result.ok or cluster.faults:
            return result
        else:
            cluster.retry(deadline, words, result)


def _power_cycle(cluster, node, stays_away):
    node.power_off()
    if stays_away:
        cluster.invite_failover(node)
    node.power_on()
    if node.fault == 'partitioned':
        faults.machines('machines_part', node)
    node.start_agent()


def _provision(cluster, node):
    """Joins a node whose startup script applies the manifests as soon as the agent responds."""
    cluster.join(node)
    node.shoal('apply', '-f', MANIFEST, timeout_s=10)
    cluster.load_image(node)


def reapply(cluster, random):
    for node in random.sample(cluster.running(), min(2, len(cluster.running()))):
        _attempt(cluster, node, 'apply', '-f', MANIFEST)


def restart_pod(cluster, random):
    node = random.choice(cluster.running())
    before = len(cluster.client.first_acknowledged_at)
    words = random.choice((('rollout', 'restart', 'deployment/db'), ('delete', 'pods', '-l', 'app=db')))
    # A second `rollout restart` within one second changes nothing, as in Kubernetes.
    restarts = 'unchanged' not in _attempt(cluster, node, *words).output and not cluster.faults
    if restarts and not journal.wait(RECOVERY_S, lambda: len(cluster.client.first_acknowledged_at) > before):
        raise journal.Failure(f'no new server accepts writes {RECOVERY_S} s after the restart')


def restart_agent(cluster, random):
    node = cluster.pick(random, cluster.running())
    journal.detail(f'{node}# systemctl restart shoal')
    cluster.copies.forbid_loss('a restart of the agent')
    node.stop_agent()
    node.start_agent()


def failed_upgrade(cluster, random, node=None):
    """The new binary does not start, and the operator takes a while to put the previous one back."""
    node = node or cluster.pick(random, cluster.running())
    journal.detail(f'{node}# systemctl stop shoal')
    cluster.copies.forbid_loss('an upgrade')
    node.stop_agent()
    if not cluster.faults:
        cluster.invite_failover(node)
    node.start_agent()


def reboot(cluster, random, node=None):
    node = node or cluster.pick(random, cluster.running())
    journal.detail(f'{node}# reboot')
    cluster.copies.forbid_loss('a reboot')
    node.shut_down()
    _power_cycle(cluster, node, not cluster.faults)


def drain(cluster, random, node=None):
    node, via = node or cluster.pick(random, cluster.running()), random.choice(cluster.running())
    cluster.copies.forbid_loss('a drain')
    words = ('drain', node, '--yes', *TIMEOUT)
    result = _attempt(cluster, via, *words)
    if result.ok and '--move-volumes' in result.output and len(cluster.members()) > 1 and random.random() < 0.5:
        result = _attempt(cluster, via, *words, '--move-volumes')
    if result.ok:
        journal.detail(f'{node}# reboot')
        node.stop_agent()
        _power_cycle(cluster, node, not cluster.faults)
    cluster.must('uncordon', node)


def leave(cluster, random):
    node = cluster.pick(random, [node for node in cluster.running() if set(cluster.healthy()) - {node}])
    if not _attempt(cluster, node, 'leave', *TIMEOUT).ok:
        return
    node.member = False
    node.await_exit('shoal leave')
    node.power_off()
    if random.random() < 0.6:
        journal.detail(f'{node}# rm -r /var/lib/shoal')
        node.erase()
        node.synchronized = False


def rejoin(cluster, random):
    node = random.choice([node for node in cluster.nodes if not node.member and not node.fault])
    journal.detail(f'{node} joins {"with its old state" if node.synchronized else "as a new node"}')
    node.synchronized = False
    node.power_on()
    _provision(cluster, node)


def reinstall(cluster, random):
    """Reinstalls a node without `shoal leave`. Its volumes are on a separate disk, unless it certainly has no data."""
    node = cluster.pick(random, cluster.replaceable())
    keeps_volumes = random.random() < 0.5 or cluster.faults or node is cluster.client.node
    journal.detail(f'{node} is reinstalled {"and keeps its volumes" if keeps_volumes else "on an empty disk"}')
    node.power_off()
    node.erase(keep=['volumes'] if keeps_volumes else [])
    cluster.lose_state(node)
    node.power_on()
    _provision(cluster, node)


def back_up(cluster, random):
    path = SHARED / f'backup-{random.getrandbits(32):08x}'
    if _attempt(cluster, random.choice(cluster.healthy()), 'admin', 'state', 'save', '--with-keys', path).ok:
        cluster.backup = path


def _restore(cluster, node, *flags):
    cluster.lose_state(node)
    result = node.shoal('admin', 'state', 'restore', cluster.backup, *flags)
    if not result.ok:
        raise journal.Failure(f'{node} cannot restore the backup: {result.output}')


def restore_node(cluster, random):
    """Restores the last backup, however old, on one node while the others live."""
    node = cluster.pick(random, cluster.replaceable())
    node.stop_agent()
    _restore(cluster, node, '--new-identity', '--force')
    cluster.join(node)


def restore_cluster(cluster, random, first=None):
    """Restores the last backup, however old, after all members have lost everything but their volumes."""
    first, *others = sorted(random.sample(cluster.members(), len(cluster.members())), key=lambda node: node is not first)
    for node in cluster.members():
        node.power_off()
        node.erase(keep=['volumes'])
        cluster.lose_state(node)
        node.power_on()
    _restore(cluster, first)
    cluster.found(first)
    first.synchronized = True
    for node in others:  # Otherwise the removal would promote replicas of their volumes.
        cluster.join(node)
    if not cluster.reset_voters(first):
        raise journal.Failure(f'the voters cannot be reset on {first}')
    for node in cluster.members():
        cluster.load_image(node)


def back_up_offsite(cluster, random):
    node = random.choice(cluster.healthy())
    STORAGE.mkdir(exist_ok=True)
    PASSWORD[1].write_text('correct horse battery staple')
    if _attempt(cluster, node, 'backup', 'configure', STORAGE, *PASSWORD, '--keep', 2, '--force').ok and \
            _attempt(cluster, node, 'backup', 'run').ok:
        cluster.has_offsite_backup = True


def _end_cluster(cluster, keep=None):
    """Powers off and erases all nodes, except for the volumes of one."""
    for node in cluster.nodes:
        if node.member:
            node.power_off()
        node.erase(keep=['volumes'] if node is keep else [])
        node.member = node.synchronized = False
    cluster.backup, cluster.has_offsite_backup, cluster.votes_lost = None, False, False
    cluster.status_oracle.has_database = False
    cluster.copies.forget_epochs()


def restore_offsite(cluster, random):
    """Destroys every node, and restores the off-site backup onto a new cluster."""
    shown = cluster.copies.read(random.choice(cluster.healthy()))
    if 'lastBackupTime' not in shown:  # The settings were lost with the restore of an older state.
        return
    journal.detail(f'all nodes are destroyed; the backup was shown as of {shown["lastBackupTime"]}')
    first, *others = members = random.sample(cluster.members(), len(cluster.members()))
    _end_cluster(cluster)
    cluster.copies.restored_at = datetime.datetime.fromisoformat(shown['lastBackupTime']).timestamp() - cluster.clock_offset_s
    for node in members:
        node.power_on()
    cluster.found(first)
    first.synchronized = True
    for node in others:
        cluster.join(node)
    cluster.must(*RESTORE, via=first)
    cluster.status_oracle.has_database = True
    for node in members:
        cluster.load_image(node)


def restore_beside_volume(cluster, random):
    """A single node loses its state, and gets its objects from the off-site backup. Its volume has newer rows."""
    back_up_offsite(cluster, random)
    cluster.recover()  # One more row.
    node = cluster.client.node
    cluster.copies.forbid_loss('a restore beside a newer volume')
    _end_cluster(cluster, keep=node)
    node.power_on()
    cluster.found(node)
    result = node.shoal(*RESTORE)
    if advice := re.search(r'`shoal (volume adopt [^`]*)`', result.output):
        cluster.must(*advice[1].split())
    cluster.status_oracle.has_database = True
    cluster.load_image(node)


def replicate(cluster, random):
    count, failover = random.choice((0, 1, 1, 2, 2)), random.choice(('manual', 'automatic'))
    _attempt(cluster, random.choice(cluster.running()), 'annotate', '--overwrite', 'pvc', 'data',
             f'shoal.dev/replicas={count}', 'shoal.dev/replication-interval=5s',
             f'shoal.dev/failover={failover if count else "manual"}', 'shoal.dev/failover-seconds=15')


def fail_over(cluster, random):
    """A fault like those of faults.py: the database's node stays off or cut off until a replica has taken over."""
    source = cluster.client.node
    via = random.choice([node for node in cluster.running() if node is not source])
    is_automatic = cluster.copies.read(via).get('replication', {}).get('failover') == 'automatic'
    fail = faults.partition if is_automatic and random.random() < 0.5 else faults.power_cut
    fault = fail(cluster, random, [source])
    next(fault)
    if not is_automatic:  # The command may refuse, for example if other nodes are down too.
        journal.wait(10, lambda: via.shoal('node', 'remove', source, '--node-is-off', timeout_s=20).ok, 2)
    journal.wait(FAILOVER_S if is_automatic else 5, lambda: cluster.client.node is not source)
    yield
    next(fault, None)


def _move_target(cluster, random):
    return random.choice([node for node in cluster.members() if node is not cluster.client.node])


def move(cluster, random):
    _attempt(cluster, random.choice(cluster.running()), 'volume', 'move', 'data', _move_target(cluster, random), *TIMEOUT)


def interrupted_move(cluster, random):
    """A fault like those of faults.py: the source, the target or the operator's node loses power during a move."""
    target, via = _move_target(cluster, random), random.choice(cluster.running())
    source = cluster.client.node
    cut = faults.power_cut(cluster, random, [random.choice((source, target, via))])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(via.shoal, 'volume', 'move', 'data', target, *TIMEOUT, timeout_s=30)
        # The copy starts when the server has stopped.
        journal.wait(10, lambda: cluster.client.down_for_s() > 0.2, interval_max_s=0.02)
        journal.pause(random.uniform(0, 0.6))
        next(cut)
        journal.pause(random.uniform(0, 4))
        next(cut, None)


def upgrade(cluster, random):
    node = random.choice([node for node in cluster.running() if node.version == 'old'])
    journal.detail(f'{node}# ./shoal install')
    cluster.copies.forbid_loss('an upgrade')
    node.stop_agent()
    node.version = 'new'
    node.start_agent()


def days_pass(cluster, random):
    """Advances all wall clocks together. A clock that is wrong stays where it is until its repair."""
    days = random.choice((1, 2, 8, 35))
    journal.detail(f'{days} days')
    cluster.clock_offset_s += days * faults.DAY_S + 3600
    for node in cluster.nodes:
        if not (node.fault or '').startswith('clock'):
            node.set_clock(cluster.clock_offset_s)
    journal.pause(random.uniform(0.5, 3))
