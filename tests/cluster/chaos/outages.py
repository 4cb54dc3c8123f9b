"""Faults that last until Shoal has reacted to them. Each starts without another fault, and repairs itself."""
import re
import time

import faults
import journal
import mounts
import status
import storage
from cluster import RECOVERY_S


def await_protection(cluster, count):
    """Waits for a lease, and for that many replicas with data from after this call."""
    since_ms = (time.time() + cluster.clock_offset_s) * 1000

    def is_protected():
        replication = cluster.copies.read(cluster.client.node).get('replication', {})
        fresh = [replica for replica in replication.get('replicas', []) if replica.get('instantMs', 0) > since_ms]
        return replication.get('failover') == 'automatic' and len(fresh) >= count
    journal.expect(f'the volume has a lease and {count} new replicas', is_protected)


def protect(cluster, count):
    cluster.must('annotate', '--overwrite', 'pvc', 'data', f'shoal.dev/replicas={count}', 'shoal.dev/replication-interval=10s',
                 'shoal.dev/failover=automatic', 'shoal.dev/failover-seconds=15', 'shoal.dev/failover-max-age=1h')
    await_protection(cluster, count)


def disk_failover(cluster, random):
    """The disk of a volume with automatic failover returns errors, and its node stays up."""
    protect(cluster, 1)
    source = cluster.client.node
    for _ in faults.failed_disk(cluster, random, source):
        journal.expect(f'a replica takes over from the failed disk of {source}', lambda: cluster.client.node is not source, RECOVERY_S)
    cluster.chores.append((('annotate', 'pvc', 'data', 'shoal.dev/failover-max-age-'), None))


def _only_voter(cluster):
    found = []

    def is_settled():
        found[:] = re.findall(r'Voters: (\S+) \(1 of 1 [^,)]*\)', cluster.client.node.shoal('lease', 'list', quiet=True).output)
        return found
    journal.expect('two nodes have one voter', is_settled, RECOVERY_S, interval_max_s=2)
    return cluster.named(found[0])


def takeover(cluster, random):
    """The voter of two nodes dies. The operator runs the command that a rejected write names, and the voter returns later."""
    storage.replicate(cluster)
    voter = _only_voter(cluster)
    survivor = next(node for node in cluster.members() if node is not voter)

    def write():
        return survivor.shoal('annotate', '--overwrite', 'service', 'db', f'written={time.monotonic()}', timeout_s=20)

    def takes_over():
        advice = re.search(r'`shoal (node remove [^`]*)`', write().output)
        return advice and survivor.shoal(*advice[1].split(), '--node-is-off', timeout_s=RECOVERY_S).ok
    for _ in faults.power_cut(cluster, random, [voter]):
        journal.expect(f'a rejected write names a command with which {survivor} takes over', takes_over, RECOVERY_S, 2)
        journal.expect(f'{survivor} accepts writes after the takeover', lambda: write().ok, RECOVERY_S, 2)
        since = time.monotonic()
        journal.expect('the database accepts writes after the takeover', lambda: cluster.client.last_write_at > since, RECOVERY_S)


def long_outage(cluster, random):
    """The database stays down until the status oracle has checked it twice after a minute. The causes take turns."""
    node, oracle = cluster.client.node, cluster.status_oracle
    cluster.must('annotate', '--overwrite', 'pvc', 'data', 'shoal.dev/failover=manual')
    journal.expect('the failover is manual', lambda: cluster.copies.read(node).get('replication', {}).get('failover') != 'automatic')
    causes = [faults.failed_disk(cluster, random, node), mounts.hung_database_mount(cluster, random)]
    if len(cluster.members()) > 1:
        causes.append(faults.power_cut(cluster, random, [node]))
    checks_count = oracle.long_checks_count + 2

    def is_checked():
        cluster.supervise()
        return oracle.long_checks_count >= checks_count
    for _ in causes[cluster.long_outages_count % len(causes)]:
        journal.expect(f'the database is down for {status.CHECK_S} s', is_checked)
        for other in cluster.running()[:1]:
            other.shoal('status', '--check', '--problems', timeout_s=10)
    cluster.long_outages_count += 1
