"""Fixed sequences of steps, for `tests/release/chaos --scenario NAME`. The same oracles watch them."""
import random as random_module
import time

import faults
import journal
import procedures
import storage
from cluster import SHARED

WAIT_S = 180  # Enough for the first copy of the volume on a busy machine.


def _database_node(cluster):
    return next(node for node in cluster.nodes if node.name == cluster.client.node)


def _await(what, condition):
    if not journal.wait(WAIT_S, condition):
        raise journal.Failure(f'not within {WAIT_S} s: {what}')


def _await_protection(cluster, count):
    """Waits for a lease, and for that many replicas with data from after this call."""
    since_ms = time.time() * 1000

    def is_protected():
        replication = cluster.copies.read(_database_node(cluster)).get('replication', {})
        fresh = [replica for replica in replication.get('replicas', []) if replica.get('instantMs', 0) > since_ms]
        return replication.get('failover') == 'automatic' and len(fresh) >= count
    _await(f'the volume has a lease and {count} new replicas', is_protected)


def _protect(cluster, count):
    cluster.must('annotate', 'pvc', 'data', f'shoal.dev/replicas={count}', 'shoal.dev/replication-interval=10s',
                 'shoal.dev/failover=automatic', 'shoal.dev/failover-max-age=1h')
    _await_protection(cluster, count)


def _fail_over(cluster, random, fault):
    """Injects the fault on the database's node, and repairs it once another node accepts writes."""
    source, starts_count = _database_node(cluster), len(cluster.client.first_acknowledged_at)
    active = fault(cluster, random, [source])
    next(active)
    _await('another node takes over', lambda: len(cluster.client.first_acknowledged_at) > starts_count)
    journal.pause(1)  # Ten more writes to each server that runs.
    next(active, None)
    cluster.recover()
    _await(f'{source} keeps its copy as an orphaned volume',
           lambda: 'Orphaned' in source.shoal('volume', 'list', '-A', '-o', 'json', quiet=True).output)


def _each(cluster, random, action, variants=(None,)):
    for variant in variants:
        journal.log(f'{action.__name__} {variant or ""}')
        action(cluster, random, *([variant] if variant else []))
        cluster.recover()


def replica_faults(cluster, random):
    """A replica's disk is full, and nodes lose power during refreshes."""
    _each(cluster, random, storage.full_replica_disk)
    _each(cluster, random, storage.interrupted_refresh, storage.REFRESH_VICTIMS)


def restore_faults(cluster, random):
    """Nodes lose power during restores."""
    _each(cluster, random, storage.interrupted_restore)
    _each(cluster, random, storage.interrupted_rollback, ('download', 'exchange'))


def repository_faults(cluster, random):
    """A repository is pruned during backups, and damaged in every way."""
    _each(cluster, random, storage.prune_during_backup, ('restic', 'partition'))
    _each(cluster, random, storage.damaged_repository, storage.DAMAGES)


def partition(cluster, random):
    """The database's node is cut off until a replica has taken over."""
    _protect(cluster, 1)
    _fail_over(cluster, random, faults.partition)


def maintenance(cluster, random):
    """The database's node stays away in every way that destroys no data, and then loses power."""
    for procedure in (procedures.reboot, procedures.failed_upgrade, procedures.drain):
        _protect(cluster, 2)
        procedure(cluster, random, _database_node(cluster))
        cluster.recover()
    _await_protection(cluster, 2)
    for _ in faults.blackout(cluster, random):
        journal.pause(1)
    cluster.recover()
    _await_protection(cluster, 2)
    journal.pause(2)
    _fail_over(cluster, random, faults.power_cut)


def old_restore(cluster, random):
    """The cluster is restored from a backup that predates two failovers, on the node that had the volume then."""
    first = _database_node(cluster)
    _protect(cluster, 2)
    cluster.backup = SHARED / 'backup'
    cluster.must('admin', 'state', 'save', '--with-keys', cluster.backup, via=first)
    cluster.must('cordon', first)  # The volume must not return there.
    _fail_over(cluster, random, faults.power_cut)
    _await_protection(cluster, 1)
    _fail_over(cluster, random, faults.power_cut)
    _await_protection(cluster, 1)
    last, forfeited_count = _database_node(cluster), cluster.client.forfeited_count
    procedures.restore_cluster(cluster, random, first)
    cluster.recover()
    if cluster.advised_adoptions_count == 0 or cluster.client.node != last.name:
        raise journal.Failure(f'status did not advise adopting the volume on {last}')
    if cluster.client.forfeited_count != forfeited_count:
        raise journal.Failure('the restore lost rows')
    _await_protection(cluster, 2)  # The replicas have seen later epochs than the backup.


SCENARIOS = {scenario.__name__: scenario for scenario in (partition, maintenance, old_restore, replica_faults,
                                                          restore_faults, repository_faults)}


def run(name, cluster, seed):
    SCENARIOS[name](cluster, random_module.Random(seed))
