"""Oracle: while the database is down, `shoal status` says why and `--check` fails, on every node."""
import re
import threading
import time

import journal

# Shoal needs a few seconds to notice a dead node or a full disk and to tell the other nodes.
DETECTION_S = 15
CHECK_S = 60
INTERVAL_S = 2
OUTLASTING = r'.*(the volume failed over|lease could not be renewed|its data has no replica).*'  # also shown without an outage
SECTIONS = r'(?m)^(Problems|Warnings)$'


def problems(output):
    """Returns the part of the output of `shoal status` below its tables."""
    return '\n'.join(re.findall(r'^(?:Warnings|Problems|  \S).*', output, re.MULTILINE))


def explains(output, data_node):
    """Returns true if the output has a problem that names the database, its claim or the node with its data."""
    current = re.sub(OUTLASTING, '', problems(output))
    return 'All is well' not in output and re.search(rf'\b(db|data|{data_node})\b', current) is not None


def check_fails(result):
    """The test's cluster usually has a warning, for example about backups, so that alone does not count."""
    sections = re.findall(SECTIONS, result.output)
    return not result.ok and not result.timed_out and sections != ['Warnings']


class StatusOracle:
    def __init__(self, nodes, client):
        self.nodes, self.client = nodes, client
        self.checks_count = 0
        self.long_checks_count = 0  # those after CHECK_S
        self.has_database = False  # until the database is created or restored
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self):
        # A pod is Ready a moment before the client writes to it, so a node must be wrong twice in a row.
        suspects = set()
        while True:
            time.sleep(INTERVAL_S)
            if self.client.down_for_s() < DETECTION_S or self.client.awaits_report or not self.has_database:
                suspects = set()
                continue
            is_long = self.client.down_for_s() >= CHECK_S
            complaint, is_wrong = ('does not fail with a problem, or does not say why', self._passes) if is_long else \
                ('does not say why', self._is_unexplained)
            results = {node: node.shoal('status', '--check', timeout_s=30 if is_long else 10, quiet=True)
                       for node in self.nodes if node.member and node.agent_runs()}
            wrong = {node for node, result in results.items() if is_wrong(result) and self.client.down_for_s() >= DETECTION_S}
            for node in suspects & wrong:
                journal.report(f'the database has been down for {self.client.down_for_s():.0f} s, and `shoal status --check` on '
                               f'{node} {complaint}:\n{results[node].output}')
            suspects = wrong
            self.checks_count += 1
            self.long_checks_count += is_long

    def _is_unexplained(self, result):
        has_report = result.ok or re.search(SECTIONS, result.output)
        return has_report and not explains(result.output, self.client.node)

    def _passes(self, result):
        return not check_fails(result) or self._is_unexplained(result)
