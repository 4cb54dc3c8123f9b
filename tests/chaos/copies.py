"""Records how recent Shoal showed each copy of the volume to be. Only rows that are newer than that may be lost."""
import json
import threading
import time

import journal

INTERVAL_S = 0.5
PROMOTION_SHOWN_S = 20


class Copies:
    """Times are those of the host's wall clock, which no fault changes."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.replica_at = {}  # by node: the newest instant that was shown
        self.epochs, self.failovers_count = {0}, 0
        self.promoted = set()  # the nodes that a failover has given the volume, until their server is checked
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
        return shown

    def begin_restore(self, shown_at):
        """Call it while no node runs. The new cluster counts its epochs from 0."""
        self.restored_at, self.epochs, self.promoted = shown_at - self.cluster.clock_offset_s, {0}, set()

    def may_lose_after(self, node_name):
        """Returns the time after which a new server on that node may lack rows, or None if it must have all."""
        restored_at, self.restored_at = self.restored_at, None
        if restored_at is not None:
            return restored_at
        if not journal.wait(PROMOTION_SHOWN_S, lambda: node_name in self.promoted):
            return None
        self.promoted.discard(node_name)
        return self.replica_at.get(node_name, 0)
