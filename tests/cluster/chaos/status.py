"""Oracle: while the database is down, `shoal status` says why, on every node that responds."""
import re
import threading
import time

import journal

# Shoal needs a few seconds to notice a dead node or a full disk and to tell the other nodes.
DETECTION_S = 15
INTERVAL_S = 2


def problems(output):
    """Returns the part of the output of `shoal status` below its tables."""
    return '\n'.join(re.findall(r'^(?:Warnings|Problems|  \S).*', output, re.MULTILINE))


def explains(output, data_node):
    """Returns true if the output has a problem that names the database, its claim or the node with its data."""
    current = re.sub(r'.*(the volume failed over|lease could not be renewed).*', '', problems(output))  # They outlast the outage.
    return 'All is well' not in output and re.search(rf'\b(db|data|{data_node})\b', current) is not None


class StatusOracle:
    def __init__(self, nodes, client):
        self.nodes, self.client = nodes, client
        self.checks_count = 0
        self.has_database = True  # False while a new cluster waits for the restore that creates the database.
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self):
        # A pod is Ready a moment before the client writes to it, so a node must be wrong twice in a row.
        suspects = set()
        while True:
            time.sleep(INTERVAL_S)
            if self.client.down_for_s() < DETECTION_S or not self.has_database:
                suspects = set()
                continue
            wrong = {node: output for node in self.nodes if (output := self._unexplained(node))}
            for node in suspects & set(wrong):
                journal.report(f'the database has been down for {self.client.down_for_s():.0f} s, and status on '
                               f'{node} does not say why:\n{wrong[node]}')
            suspects = set(wrong)
            self.checks_count += 1

    def _unexplained(self, node):
        if not node.member or not node.agent_runs():
            return None
        result = node.shoal('status', timeout_s=10, quiet=True)
        if result.ok and self.client.down_for_s() >= DETECTION_S and not explains(result.output, self.client.node):
            return result.output
        return None
