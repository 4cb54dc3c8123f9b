"""Records how recent Shoal showed each copy of the volume to be, and what it reported each failover to have lost."""
import collections
import math
import threading
import time

import journal

INTERVAL_S = 0.5
PROMOTION_SHOWN_S = 20

# Rows that were acknowledged after `since` may be lost, if they span at most `span_s`.
Loss = collections.namedtuple('Loss', 'since span_s', defaults=[math.inf])


class Copies:
    """Times are those of the host's wall clock, which no fault changes."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.replica_at = {}  # by node: the newest instant that was shown
        self.epochs, self.failovers_count = {0}, 0
        self.promoted = set()  # the nodes that a failover has given the volume, until their server is checked
        self.reports = {}  # by the failover's time: its node and Loss, or None once a server has been checked against it
        self.lossless = None  # names the procedure that must lose no row, until the cluster has recovered from it
        self.restored_at = None  # the instant that was shown for a backup that is being restored
        self.replication = {}  # as it was last shown
        self.polling = threading.Lock()
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self):
        while True:
            time.sleep(INTERVAL_S)
            with self.polling:
                for node in self.cluster.running():
                    if not node.fault:
                        self.read(node)

    def read(self, node):
        """Returns what the node shows about the volume."""
        shown = node.get('/api/v1/namespaces/default/persistentvolumeclaims/data').get('status', {}).get('shoal', {})
        self.replication = replication = shown.get('replication', {})
        for replica in replication.get('replicas', []):
            instant = replica.get('instantMs', 0) / 1000 - self.cluster.clock_offset_s
            holder = self.cluster.named(replica['node'])
            self.replica_at[holder] = max(instant, self.replica_at.get(holder, 0))
        if replication.get('epoch', 0) not in self.epochs:
            self.epochs.add(replication['epoch'])
            self.failovers_count += 1
            self.promoted.add(self.cluster.named(shown.get('node')))
        if last := replication.get('lastFailover'):
            self.reports.setdefault(last['timeMs'], (self.cluster.named(last['node']), self._loss_of(last)))
        return shown

    def _loss_of(self, report):
        if 'lostMs' not in report:
            return Loss(0)
        return Loss(report.get('sinceMs', math.inf) / 1000 - self.cluster.clock_offset_s, report['lostMs'] / 1000)

    def forbid_loss(self, procedure):
        """Call it before a procedure that destroys no data. A fault at the same time may still cause a failover."""
        if not self.cluster.faults:
            self.lossless = procedure

    def forget_epochs(self):
        """Call it while no node runs. A new cluster or PVC counts its epochs from 0."""
        self.epochs, self.promoted = {0}, set()

    def _has_reported(self, node):
        self.read(node)
        return any(report and report[0] is node for report in list(self.reports.values()))

    def may_lose(self, node):
        """Returns the Loss that a new server on that node may have, or a phrase that says why it must have all rows."""
        restored_at, self.restored_at = self.restored_at, None
        if restored_at is not None:
            return Loss(restored_at)
        if self.lossless:
            return f'in {self.lossless}'
        if not journal.wait(PROMOTION_SHOWN_S, lambda: node in self.promoted):
            return 'without a failover'
        shown_at = self.replica_at.get(node, 0)
        self.promoted.remove(node)
        if not journal.wait(PROMOTION_SHOWN_S, lambda: self._has_reported(node)):
            return 'in a failover that was not reported'
        # There are several if a failover was followed by another before a server started.
        losses = {key: report[1] for key, report in list(self.reports.items()) if report}
        self.reports.update(dict.fromkeys(losses))
        return Loss(max(shown_at, min(loss.since for loss in losses.values())), sum(loss.span_s for loss in losses.values()))
