"""Records how recent Shoal showed each copy of the volume to be, and what it reported each failover to have lost."""
import collections
import json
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
        self.reports = {}  # by the failover's node and time: its Loss, or None once a server has been checked against it
        self.lossless = None  # names the procedure that must lose no row, until the cluster has recovered from it
        self.restored_at = None  # the instant that was shown for a backup that is being restored
        self.replication = {}  # as it was last shown
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self):
        while True:
            time.sleep(INTERVAL_S)
            for node in self.cluster.running():
                if not node.fault:
                    self.read(node)

    def read(self, node):
        """Returns what the node shows about the volume."""
        result = node.shoal('get', 'pvc', 'data', '-o', 'json', timeout_s=5, quiet=True)
        shown = json.loads(result.output).get('status', {}).get('shoal', {}) if result.ok else {}
        self.replication = replication = shown.get('replication', {})
        for replica in replication.get('replicas', []):
            instant = replica.get('instantMs', 0) / 1000 - self.cluster.clock_offset_s
            self.replica_at[replica['node']] = max(instant, self.replica_at.get(replica['node'], 0))
        if replication.get('epoch', 0) not in self.epochs:
            self.epochs.add(replication['epoch'])
            self.failovers_count += 1
            self.promoted.add(shown['node'])
        if last := replication.get('lastFailover'):
            self.reports.setdefault((last['node'], last['timeMs']), self._loss_of(last))
        return shown

    def _node(self, name):
        return next(node for node in self.cluster.nodes if node.name == name)

    def _loss_of(self, report):
        if 'lostMs' not in report:
            return Loss(0)
        return Loss(report.get('sinceMs', math.inf) / 1000 - self.cluster.clock_offset_s, report['lostMs'] / 1000)

    def forbid_loss(self, procedure):
        """Call it before a procedure that destroys no data. A fault at the same time may still cause a failover."""
        if not self.cluster.faults:
            self.lossless = procedure

    def begin_restore(self, shown_at):
        """Call it while no node runs. The new cluster counts its epochs from 0."""
        self.restored_at, self.epochs, self.promoted = shown_at - self.cluster.clock_offset_s, {0}, set()

    def _has_reported(self, node_name):
        self.read(self._node(node_name))
        return any(loss and node == node_name for (node, _), loss in list(self.reports.items()))

    def may_lose(self, node_name):
        """Returns the Loss that a new server on that node may have, or a phrase that says why it must have all rows."""
        restored_at, self.restored_at = self.restored_at, None
        if restored_at is not None:
            return Loss(restored_at)
        if self.lossless:
            return f'in {self.lossless}'
        if not journal.wait(PROMOTION_SHOWN_S, lambda: node_name in self.promoted):
            return 'without a failover'
        shown_at = self.replica_at.get(node_name, 0)
        self.promoted.remove(node_name)
        if not journal.wait(PROMOTION_SHOWN_S, lambda: self._has_reported(node_name)):
            return 'in a failover that was not reported'
        # There are several if a failover was followed by another before a server started.
        losses = {key: loss for key, loss in list(self.reports.items()) if loss}
        self.reports.update(dict.fromkeys(losses))
        return Loss(max(shown_at, min(loss.since for loss in losses.values())), sum(loss.span_s for loss in losses.values()))
