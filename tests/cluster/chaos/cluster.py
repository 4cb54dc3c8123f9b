"""The cluster as its operator knows it, and the liveness oracle: after a repair, everything works within 60 s."""
import json
import re
import shutil
import time

import journal
import status
from client import Client
from copies import Copies
from node import ROOT, RUN_DIRECTORY, Node, machines

RECOVERY_S = 60
FAILOVER_S = 25  # Enough for a lease to expire, and for a replica to take over.
SERVICE = ('10.96.54.32', 5432)  # as in database.yaml
SHARED = RUN_DIRECTORY / 'shared'  # has the same path on every node
MANIFEST = SHARED / 'database.yaml'
IMAGE = SHARED / 'postgres.tar'
TAKEOVER = r'(?:take over with|If that is off, run) `shoal (node remove [^`]*)`'
# Sends an SSLRequest, to which a PostgreSQL server without TLS responds with "N".
PROBE = r'exec 3<>/dev/tcp/%s/%d; printf "\0\0\0\10\4\322\26\57" >&3; read -rn1 -u3 byte; [[ $byte == N ]]' % SERVICE


class Cluster:
    def __init__(self, image, size):
        self.size = size  # at the start, and for most steps
        self.nodes = [Node(number + 1) for number in range(max(size, 3))]
        self.spare = Node(len(self.nodes) + 1)  # boots the clones
        self.faults = []  # those that are not repaired yet
        self.chores = []  # commands that a fault interrupted, to be repeated after the repair
        self.clock_offset_s = 0  # of a correct clock: the days that have passed
        self.votes_lost = False  # whether a node lost its state, and with it possibly a vote
        self.backup = None
        self.has_offsite_backup = False
        self.slowest_recovery_s = 0
        self.advised_adoptions_count = 0
        self.long_outages_count = 0
        machines('machines_make', len(self.nodes) + 1)
        for node in (*self.nodes[size:], self.spare):
            node.power_off()
            node.synchronized = False
        servers = SHARED / 'servers'
        servers.mkdir()
        servers.chmod(0o777)
        MANIFEST.write_text((ROOT / 'tests/cluster/chaos/database.yaml').read_text().replace('@SERVERS@', str(servers)))
        shutil.copy(image, IMAGE)
        self.copies = Copies(self)
        self.client = Client(servers, self.nodes, self.copies)
        self.status_oracle = status.StatusOracle(self.nodes, self.client)

    def start(self):
        first, *others = self.nodes[:self.size]
        self.found(first)
        for node in others:
            self.join(node)
        for node in self.members():
            self.load_image(node)
        # The database starts on the first node, so that a seed replays the same steps.
        for node in others:
            self.must('cordon', node)
        self.must('apply', '-f', MANIFEST)
        self.recover()
        for node in others:
            self.must('uncordon', node)
        self.status_oracle.has_database = True

    # ---- which nodes

    def members(self):
        return [node for node in self.nodes if node.member]

    def named(self, name):
        return next((node for node in self.nodes if node.name == name), None)

    def running(self):
        """Returns the members that an operator can log in to and give commands."""
        return [node for node in self.members() if node.agent_runs()]

    def healthy(self):
        return [node for node in self.running() if not node.fault and node.synchronized]

    def replaceable(self):
        """Returns the members that may lose their state, because another member certainly has all objects."""
        return [node for node in self.running() if not node.fault and set(self.healthy()) - {node}]

    def pick(self, random, nodes):
        """Picks the database's node half of the time, if it is among the nodes."""
        favorites = [node for node in nodes if node is self.client.node]
        return random.choice(favorites if random.random() < 0.5 and favorites else nodes)

    # ---- what procedures share

    def _enroll(self, node, flags):
        node.member = True
        node.has_name_flag |= node.hostname != node.name  # Without its state, it could take another node's name.
        node.start_agent(flags)

    def found(self, node):
        self._enroll(node, [])

    def join(self, node):
        """Starts an agent with --join and a new token, as for a new node."""
        seeds = [other for other in self.healthy() if other is not node]
        token = seeds[0].shoal('token', quiet=True)
        if not token.ok:
            raise journal.Failure(f'{seeds[0]} prints no token: {token.output}')
        (node.config / 'token').touch(mode=0o600)
        (node.config / 'token').write_text(token.output)
        self._enroll(node, ['--join', ','.join(seed.address for seed in seeds), '--token-file', '/etc/shoal/token'])

    def load_image(self, node):
        """Loads the image, which stands in for a registry."""
        self.must('image', 'load', IMAGE, via=node)

    def invite_failover(self, absent):
        """Keeps a node away until its volume has failed over automatically, or for as long as that would take."""
        others = [node for node in self.running() if node is not absent]
        if self.client.node is absent and others and \
                '"shoal.dev/failover": "automatic"' in others[0].shoal('get', 'pvc', 'data', '-o', 'json', quiet=True).output:
            journal.detail(f'{absent} stays away')
            journal.wait(FAILOVER_S, lambda: self.client.node is not absent)

    def lose_state(self, node):
        node.synchronized = False
        self.votes_lost = True

    def must(self, *words, via=None):
        """Runs a command that has to succeed: within 60 s if there is no fault, and otherwise after the repair."""
        deadline = time.monotonic() + RECOVERY_S
        while True:
            self.supervise()
            node = via or (self.healthy() or self.running() or self.members())[0]
            result = node.shoal(*words)
            if result.ok:
                return
            if self.faults:
                self.chores.append((words, via))
                return
            self.retry(deadline, words, result)

    def retry(self, deadline, words, result):
        """Follows the advice of a command that failed although there is no fault, or gives up on it."""
        if time.monotonic() > deadline:
            raise journal.Failure(f'`shoal {" ".join(map(str, words))}` has failed for {RECOVERY_S} s: {result.output}')
        self.follow_advice(result.output)
        journal.pause(2)

    def supervise(self):
        for node in self.members():
            node.supervise()

    # ---- recovery

    def follow_advice(self, output=''):
        """Does what Shoal recommends in that output of a command or in its status. There must be no fault."""
        for node in self.running()[:1]:
            advice = output + status.problems(node.shoal('status', timeout_s=10, quiet=True).output)
            if re.search(TAKEOVER, advice) and self._majority_is_lost(node):
                journal.detail(f'Shoal advises:\n{advice}')
                self.votes_lost = not self.reset_voters(node)
            elif adoption := re.search(r'`shoal (volume adopt [^`]* --node (\S+) --replace)`', advice):
                journal.detail(f'Shoal advises:\n{advice}')
                if adoption[2] != self.client.node.name:
                    raise journal.Failure(f'status advises the volume on {adoption[2]}, but the newest is on {self.client.node}')
                self.advised_adoptions_count += node.shoal(*adoption[1].split()).ok
            elif adoption := re.search(r'earlier PVC of this name; run .shoal (volume adopt [-\w ]*)', advice):
                journal.detail(f'Shoal advises:\n{advice}')
                node.shoal(*adoption[1].split())
            elif re.search(r'back-off \d\d+ s: \d+ nodes died in a row', advice):
                # A new template ends the back-off, which would otherwise take half of a run. A short one is waited for.
                node.shoal('rollout', 'restart', 'deployment/db', timeout_s=10)
            elif 'shoal volume adopt' in advice:
                self._handle_orphans(node, advice, obstructive='unbound volume' in output)

    def reset_voters(self, node):
        """Takes over as a rejected request advises, from voters whose state the caller knows to be gone. Returns true on success."""
        def has_majority():
            result = node.shoal('lease', 'list', timeout_s=15)
            for _ in range(2):  # Given one name of a long list, the command names the others.
                if advice := re.search(TAKEOVER, result.output):
                    result = node.shoal(*advice[1].split(), '--node-is-off', timeout_s=RECOVERY_S)
            return result.ok
        return journal.wait(RECOVERY_S, lambda: not self._wrong_members(node) and has_majority(), 2)

    def _majority_is_lost(self, node):
        """The manual allows a reset only if voters are lost for good, and not merely slow to return."""
        return self.votes_lost and not self._wrong_members(node) and not node.shoal('lease', 'list', timeout_s=15).ok

    def _handle_orphans(self, node, advice, obstructive):
        """Adopts the database's current volume if that is orphaned, or deletes old copies that are in the way."""
        result = node.shoal('volume', 'list', '-A', '-o', 'json', timeout_s=10, quiet=True)
        listing = json.loads(result.output) if result.ok else {'claims': [], 'orphans': []}
        # The node that last ran the database may also have older copies, under other names.
        current = [(claim['volume'], str(self.client.node)) for claim in listing['claims'] if claim['claim'] == 'data']
        for orphan in listing['orphans']:
            holder = orphan['node']
            volume = (orphan['volume'], '--node', holder)
            if orphan['state'] != 'Orphaned':
                # A copy has the reclaim policy of its source, so a deleted one can be retained.
                if obstructive and orphan['claim'].startswith('copy-'):
                    node.shoal('volume', 'delete', *volume)
                continue
            # Never make up for advice to promote a replica, which would lose the rows of this volume.
            if self.client.down_for_s() > status.DETECTION_S and (orphan['volume'], holder) in current and \
                    not re.search('` promotes|shoal volume failover|is promoted', advice):
                journal.detail(f'Shoal advises:\n{advice}\n{orphan["reason"]}')
                node.shoal('volume', 'adopt', *volume, 'data', '--replace')
            elif self.client.down_for_s() < 1 and obstructive:
                node.shoal('volume', 'delete', *volume)

    def recover(self):
        """Waits until the database accepts writes and all members serve it. Call it only when there is no fault."""
        repaired_at = time.monotonic()
        while self.chores:
            words, via = self.chores.pop(0)
            if via is None or via.member:
                self.must(*words, via=via)
        chores_done_at = time.monotonic()
        while not journal.wait(2, lambda: self.client.last_write_at > chores_done_at, 0.1):
            if time.monotonic() - repaired_at > RECOVERY_S:
                raise journal.Failure(f'the database accepts no writes {RECOVERY_S} s after the repair '
                                      f'(last error: {self.client.last_error})')
            self.supervise()
            self.follow_advice()
        self.slowest_recovery_s = max(self.slowest_recovery_s, time.monotonic() - repaired_at)
        for node in self.members():
            self._await_service(node, repaired_at + RECOVERY_S)
        for node in self.members():
            node.synchronized = True
        self.copies.lossless = None

    def _await_service(self, node, deadline):
        last = None
        while defect := self._defect(node):
            if time.monotonic() > deadline:
                raise journal.Failure(f'{RECOVERY_S} s after the repair, {node} {defect}')
            if defect != last:
                journal.detail(f'waiting: {node} {defect}')
            last = defect
            journal.pause(0.4)

    def _wrong_members(self, node):
        gossip = node.get('/shoal/v1/gossip', 10)
        if not gossip:
            return 'does not respond'
        alive = sorted((member['name'], member['address'].split(':')[0]) for member in gossip['members'] if member['state'] == 'alive')
        expected = sorted((member.name, member.address) for member in self.members())
        return None if alive == expected else f'sees these members alive: {alive}, instead of {expected}'

    def is_ready(self, node, via):
        conditions = via.get(f'/api/v1/nodes/{node}').get('status', {}).get('conditions', [])
        return any(condition['type'] == 'Ready' and condition['status'] == 'True' for condition in conditions)

    def _defect(self, node):
        self.supervise()
        if wrong := self._wrong_members(node):
            return wrong
        if not self.is_ready(node, node):
            return 'is not Ready'
        if not node.run('bash', '-c', PROBE, timeout_s=2).ok:
            self.follow_advice()
            return 'does not reach the database through its Service'
        return None

    def describe(self):
        """Logs what an operator would look at after a failure."""
        for node in self.members():
            journal.log(f'{node.machine}: name {node}, hostname {node.hostname}, address {node.address}, fault: {node.fault}')
            journal.detail('\n'.join(node.agent_output().splitlines()[-25:]))
        for node in self.running():
            node.shoal('status', timeout_s=10)
        for node in self.running()[:1]:
            for words in ('get pods,pvc,pv -o wide', 'volume list -A', 'lease list', 'get events', 'get pvc data -o jsonpath={.status}',
                          'logs deployment/db --tail 10'):
                node.shoal(*words.split(), timeout_s=10)
