"""Faults of replicas and off-site backups. Each starts without another fault, repairs itself, and checks the outcome."""
import concurrent.futures
import contextlib
import datetime
import hashlib
import json
import os
import shutil
import subprocess
import time

import faults
import journal
import procedures
import status
from cluster import RECOVERY_S, SHARED
from procedures import PASSWORD, STORAGE

POLL_S = 0.005
REFRESH_VICTIMS = (['replica'], ['source'], ['replica', 'source'])


@contextlib.contextmanager
def _during(fault):
    next(fault)
    yield
    next(fault, None)


def _await_change(what, observe):
    """Returns as soon as possible after `observe` returns something else."""
    before = observe()
    journal.expect(what, lambda: observe() != before, interval_max_s=POLL_S)


# ---- replicas


def _replicas(cluster):
    return cluster.copies.read(cluster.client.node).get('replication', {}).get('replicas', [])


def _await_fresh_replica(cluster):
    """Returns a node whose replica has data from after this call."""
    since_ms, fresh = (time.time() + cluster.clock_offset_s) * 1000, []

    def has_fresh():
        fresh.extend(replica['node'] for replica in _replicas(cluster) if replica.get('instantMs', 0) > since_ms)
        return fresh
    journal.expect('a replica is refreshed', has_fresh)
    return cluster.named(fresh[0])


def replicate(cluster):
    cluster.must('annotate', '--overwrite', 'pvc', 'data', 'shoal.dev/replicas=1', 'shoal.dev/replication-interval=5s')
    return _await_fresh_replica(cluster)


def promote(cluster, holder):
    """Fails over to the node, so that the client checks the rows in its replica. The source must be off."""
    words = ('node', 'remove', cluster.client.node, '--node-is-off')
    off_at = time.monotonic()
    journal.expect('a replica takes over', lambda: cluster.client.last_write_at > off_at or holder.shoal(*words, timeout_s=20).ok)
    journal.expect('the new server accepts writes', lambda: cluster.client.last_write_at > off_at)


def full_replica_disk(cluster, random):
    """The database keeps running, status says why the replica is behind, and a replica catches up afterward."""
    holder = replicate(cluster)
    with _during(faults.full_disk(cluster, random, holder)):
        filled_at = time.monotonic()
        journal.expect(f'status reports {holder}', lambda: holder.name in status.problems(cluster.client.node.shoal('status', quiet=True).output))
        journal.pause(random.uniform(5, 15))
        if cluster.client.last_write_at < time.monotonic() - status.DETECTION_S or cluster.client.last_write_at < filled_at:
            raise journal.Failure(f'the full disk of {holder} has stopped the database')
    _await_fresh_replica(cluster)


def _replica_activity(holder):
    """Changes when a refresh begins to store its delta."""
    with contextlib.suppress(FileNotFoundError):
        return sorted((path.name, path.stat().st_mtime_ns) for path in holder.data.glob('volumes/.replicas/*/*'))
    return None


def interrupted_refresh(cluster, random, victims=None):
    """The source, the replica's node or both lose power while a delta arrives. The replica must stay usable."""
    source, holder = cluster.client.node, replicate(cluster)
    victims = [{'source': source, 'replica': holder}[name] for name in
               victims or random.choice(REFRESH_VICTIMS)]
    _await_change('a refresh begins', lambda: _replica_activity(holder))
    time.sleep(random.uniform(0, 0.03))
    for node in victims:
        node.kill_agent()
    with _during(faults.power_cut(cluster, random, victims[-1:])):
        if len(victims) > 1:
            with _during(faults.power_cut(cluster, random, [holder])):
                pass
        # The source may be needed for a majority.
        if source in victims and holder.shoal('lease', 'list', timeout_s=15, quiet=True).ok:
            promote(cluster, holder)
    cluster.recover()
    _await_fresh_replica(cluster)


# ---- off-site backups


def _back_up(cluster, random):
    """Makes a backup, and returns the volume's repository."""
    procedures.back_up_offsite(cluster, random)
    newest = max(STORAGE.glob('volumes/default/data/*/snapshots/*'), key=lambda path: path.stat().st_mtime_ns)
    return newest.parents[1]


def _restic(repository, *words):
    done = subprocess.run(['restic', '--no-cache', '--quiet', '--repo', repository, *PASSWORD, *words], text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    journal.detail(f'restic {" ".join(map(str, words))}\n{done.stdout[-600:]}')
    return done.returncode == 0


def _expect_intact(repository):
    if not _restic(repository, 'check', '--read-data', '--no-lock'):
        raise journal.Failure(f'restic finds damage in {repository}')


def _digests(directory):
    return {path.relative_to(directory): hashlib.sha256(path.read_bytes()).digest()
            for path in directory.rglob('*') if path.is_file() and not path.is_symlink()}


def _newest_backup(cluster):
    result = cluster.client.node.shoal('backup', 'list', 'pvc/data', '-o', 'json', quiet=True)
    own = cluster.client.node.shoal('get', 'pvc', 'data', '-o', 'jsonpath={.status.shoal.lastBackupTime}', quiet=True).output
    return [backup for backup in json.loads(result.output) if backup['time'] == own.strip()][-1]


def _expect_same_as_restic(cluster, repository, backup, claim):
    """Compares the files of a restored PVC with what restic restores."""
    shown = json.loads(cluster.client.node.shoal('get', 'pvc', claim, '-o', 'json', quiet=True).output)
    restored = _digests(cluster.named(shown['status']['shoal']['node']).data / 'volumes' / shown['spec']['volumeName'] / 'data')
    target = SHARED / 'restic'
    if not _restic(repository, 'restore', '--no-lock', backup['id'], '--target', target) or not restored or \
            restored != _digests(target / 'data'):
        raise journal.Failure(f'pvc/{claim} differs from backup {backup["id"][:8]}')
    shutil.rmtree(target)


def _cut_during(cluster, random, victim, via, words, observe):
    """Runs the command, and cuts the victim's power shortly after `observe` has changed."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        command = pool.submit(via.shoal, *words, timeout_s=30)
        _await_change(f'`shoal {words[0]} {words[1]}` makes progress', lambda: command.done() or observe())
        time.sleep(random.uniform(0, 0.05))
        victim.kill_agent()
        with _during(faults.power_cut(cluster, random, [victim])):
            journal.pause(random.uniform(0, 2))
    cluster.recover()


def _incoming(node):
    return sorted(path.name for path in node.data.glob('volumes/.incoming/*'))


def interrupted_restore(cluster, random):
    """A node loses power while a backup is restored beside the volume. The same command then completes it."""
    repository, backup = _back_up(cluster, random), _newest_backup(cluster)
    target, via = random.choice(cluster.healthy()), random.choice(cluster.healthy())
    claim = f'copy-{random.getrandbits(16):04x}'
    words = ('restore', '--backup', 'latest', 'pvc/data', '--snapshot', backup['id'], '--as', claim, '--node', target)
    _cut_during(cluster, random, random.choice((target, target, via)), via, words, lambda: _incoming(target))
    journal.expect('the restore completes', lambda: (result := via.shoal(*words)).ok or 'it has a volume' in result.output, RECOVERY_S)
    _expect_same_as_restic(cluster, repository, backup, claim)
    cluster.must('delete', 'pvc', claim)


def interrupted_rollback(cluster, random, phase=None):
    """The volume's node loses power while the volume is set back to a backup. It has either all rows or the backup's."""
    _back_up(cluster, random)
    backup, source = _newest_backup(cluster), cluster.client.node
    words = ('volume', 'restore', 'data', '--backup', backup['id'], '--replace', '--timeout', '60s')
    volume = source.shoal('get', 'pvc', 'data', '-o', 'jsonpath={.spec.volumeName}', quiet=True).output.strip()
    pid_file = next((source.data / 'volumes' / volume / 'data').rglob('postmaster.pid'))
    observe = {'download': lambda: _incoming(source), 'exchange': pid_file.exists}
    backed_up_at = datetime.datetime.fromisoformat(backup['time']).timestamp() - cluster.clock_offset_s
    cluster.copies.restored_at = backed_up_at
    _cut_during(cluster, random, source, random.choice(cluster.healthy()), words, observe[phase or random.choice(list(observe))])
    cluster.copies.restored_at, forfeited_count = backed_up_at, cluster.client.forfeited_count
    cluster.must(*words)
    cluster.recover()
    cluster.copies.read(cluster.client.node)
    cluster.copies.promoted.clear()  # The new epochs were no failovers.
    if cluster.client.forfeited_count == forfeited_count:
        raise journal.Failure('the volume still has the rows from after the backup')


def prune_during_backup(cluster, random, pruner=None):
    """Another process forgets and prunes while nodes back up. Either may fail, but no backup may be damaged."""
    repository = _back_up(cluster, random)
    # restic does not have the nodes' clocks, so each would take the other's locks for stale.
    pruner = pruner or ('restic' if cluster.clock_offset_s == 0 and random.random() < 0.5 else 'partition')
    alone = random.choice([node for node in cluster.healthy() if node is not cluster.client.node])
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor() as pool:
        if pruner == 'partition':  # Each side then backs up the objects into the same repository, and prunes it.
            stack.enter_context(_during(faults.partition(cluster, random, [alone])))
            journal.expect(f'{alone} is alone', lambda: alone.shoal('get', 'nodes', quiet=True).output.count(' Ready') == 1)
        for number in range(4):
            for node in (cluster.client.node, alone):
                node.shoal('annotate', '--overwrite', 'service', 'db', f'round={node}-{random.getrandbits(32)}', timeout_s=10, quiet=True)
            runs = [pool.submit(node.shoal, 'backup', 'run') for node in (cluster.client.node, alone)[:1 + (pruner == 'partition')]]
            while pruner == 'restic' and not runs[0].done():
                time.sleep(random.uniform(0, 0.5))
                _restic(repository, 'forget', '--keep-last', '1', '--group-by', '', '--prune', '--max-unused', '0')
            concurrent.futures.wait(runs)
            _expect_intact(repository)
            _expect_intact(STORAGE / 'cluster')
    cluster.recover()
    cluster.must('backup', 'run')
    cluster.must('backup', 'verify')


DAMAGES = ('flipped bit', 'truncated pack', 'lost pack', 'lost index', 'damaged snapshot')


def _damage(repository, random, damage):
    """Returns the path of the damaged file, and its earlier contents."""
    directory = {'lost index': 'index', 'damaged snapshot': 'snapshots'}.get(damage, 'data')
    paths = sorted(path for path in (repository / directory).rglob('*') if path.is_file())
    path = max(paths, key=lambda path: path.stat().st_mtime_ns)  # An old pack may be unused.
    journal.detail(f'{damage}: {path.relative_to(STORAGE)}')
    original = path.read_bytes()
    if damage.startswith('lost'):
        path.unlink()
    elif damage == 'truncated pack':
        os.truncate(path, path.stat().st_size // 2)
    else:
        contents = bytearray(original)
        contents[random.randrange(len(contents))] ^= 1
        path.write_bytes(contents)
    return path, original


def damaged_repository(cluster, random, damage=None):
    """Shoal reports the damage, and the next backup is complete. The damaged ones expire, or work again once the file is back."""
    repository, node = _back_up(cluster, random), cluster.client.node
    path, original = _damage(repository, random, damage or random.choice(DAMAGES))
    if node.shoal('backup', 'verify').ok:
        raise journal.Failure('the verification found no damage')
    journal.expect('status reports the damage', lambda: 'is damaged' in node.shoal('status', quiet=True).output, RECOVERY_S)
    node.shoal('backup', 'run')
    claim, backup = f'copy-{random.getrandbits(16):04x}', _newest_backup(cluster)
    cluster.must('restore', '--backup', 'latest', 'pvc/data', '--snapshot', backup['id'], '--as', claim)
    _expect_same_as_restic(cluster, repository, backup, claim)
    cluster.must('delete', 'pvc', claim)
    # Requested backups expire neither a scheduled one nor an unreadable snapshot, whose files Shoal awaits for two weeks.
    if 'unless their files are back' in node.shoal('backup', 'run').output:
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(original)
        cluster.must('backup', 'verify')
    cluster.must('backup', 'run')
    _expect_intact(repository)
