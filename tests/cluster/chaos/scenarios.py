"""Fixed sequences of steps, for `tests/release/chaos --scenario NAME`. The same oracles watch them."""
import random as random_module

import faults
import journal
import procedures
import storage
from cluster import SHARED
from outages import await_protection, protect


def _fail_over(cluster, random, fault):
    """Injects the fault on the database's node, and repairs it once another node accepts writes."""
    source, starts_count = cluster.client.node, len(cluster.client.first_acknowledged_at)
    active = fault(cluster, random, [source])
    next(active)
    journal.expect('another node takes over', lambda: len(cluster.client.first_acknowledged_at) > starts_count)
    journal.pause(1)  # Ten more writes to each server that runs.
    next(active, None)
    cluster.recover()
    journal.expect(f'{source} keeps its copy as an orphaned volume',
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
    protect(cluster, 1)
    _fail_over(cluster, random, faults.partition)


def maintenance(cluster, random):
    """The database's node stays away in every way that destroys no data, and then loses power."""
    for procedure in (procedures.reboot, procedures.failed_upgrade, procedures.drain):
        protect(cluster, 2)
        procedure(cluster, random, cluster.client.node)
        cluster.recover()
    await_protection(cluster, 2)
    for _ in faults.blackout(cluster, random):
        journal.pause(1)
    cluster.recover()
    await_protection(cluster, 2)
    journal.pause(2)
    _fail_over(cluster, random, faults.power_cut)


def old_restore(cluster, random):
    """The cluster is restored from a backup that predates two failovers, on the node that had the volume then."""
    first = cluster.client.node
    protect(cluster, 2)
    cluster.backup = SHARED / 'backup'
    cluster.must('admin', 'state', 'save', '--with-keys', cluster.backup, via=first)
    cluster.must('cordon', first)  # The volume must not return there.
    _fail_over(cluster, random, faults.power_cut)
    await_protection(cluster, 1)
    _fail_over(cluster, random, faults.power_cut)
    await_protection(cluster, 1)
    last, forfeited_count = cluster.client.node, cluster.client.forfeited_count
    procedures.restore_cluster(cluster, random, first)
    cluster.recover()
    if cluster.advised_adoptions_count == 0 or cluster.client.node is not last:
        raise journal.Failure(f'status did not advise adopting the volume on {last}')
    if cluster.client.forfeited_count != forfeited_count:
        raise journal.Failure('the restore lost rows')
    await_protection(cluster, 2)  # The replicas have seen later epochs than the backup.


SCENARIOS = {scenario.__name__: scenario for scenario in (partition, maintenance, old_restore, replica_faults,
                                                          restore_faults, repository_faults)}


def run(name, cluster, seed):
    SCENARIOS[name](cluster, random_module.Random(seed))
