"""Chooses the steps. Each step has its own random generator, so its choices do not depend on earlier timing."""
import collections
import random as random_module
import time

import faults
import identity
import journal
import mounts
import outages
import procedures
import status
import storage

FAULTS_MAX = 2
ROUND_STEPS, RESIZED_STEPS = 35, 7  # The cluster has another size for the last steps of each round.
OUTAGE_STEPS = 50  # There is one long outage in so many steps.
UNUSED_FACTOR = 4  # Prefers the actions that have not run yet.

Action = collections.namedtuple('Action', 'run weight possible')


def _can_fail(cluster):
    return len(cluster.faults) < FAULTS_MAX and any(not node.fault for node in cluster.running())


def _can_partition(cluster):
    return _can_fail(cluster) and _several(cluster) and all(node.fault != 'partitioned' for node in cluster.nodes)


def _several(cluster):
    return cluster.running() and len(cluster.members()) > 1


def _can_lose_state(cluster):
    # The repair needs a member that has the state, so none may be waiting for such a repair already.
    return cluster.replaceable() and not any((node.fault or '').startswith('state') for node in cluster.nodes)


def _can_damage_record(cluster):
    return _can_fail(cluster) and (_can_lose_state(cluster) or len(cluster.members()) == 1)


def _can_leave(cluster):
    return _several(cluster) and _can_lose_state(cluster)


def _can_rejoin(cluster):
    return cluster.healthy() and any(not node.member and not node.fault for node in cluster.nodes)


def _can_fail_over(cluster):
    replicas = cluster.copies.replication.get('replicas', [])
    return not cluster.faults and _several(cluster) and any('instantMs' in replica for replica in replicas)


def _is_calm(cluster):
    """The checks of storage.py rely on the reports of the new version."""
    return not cluster.faults and all(node.version == 'new' for node in cluster.members())


def _several_calm(cluster):
    return _is_calm(cluster) and _several(cluster)


def _no_fault(cluster):
    return not cluster.faults


def _running(cluster):
    return cluster.running()


ACTIONS = (
    Action(faults.power_cut, 8, _can_fail),
    Action(faults.blackout, 3, _no_fault),
    Action(faults.partition, 7, _can_partition),
    Action(faults.full_disk, 5, _can_fail),
    Action(faults.failed_disk, 5, _can_fail),
    Action(mounts.hung_mount, 5, _can_fail),
    Action(mounts.hung_database_mount, 2, _no_fault),
    Action(identity.new_address, 4, _no_fault),
    Action(identity.new_hostname, 3, _no_fault),
    Action(identity.new_name, 3, _is_calm),
    Action(identity.swapped_addresses, 4, _several_calm),
    Action(identity.swapped_hostnames, 2, _several_calm),
    Action(identity.swapped_names, 3, _several_calm),
    Action(outages.long_outage, 0, _no_fault),
    Action(outages.takeover, 5, lambda cluster: _is_calm(cluster) and len(cluster.members()) == 2),
    Action(outages.disk_failover, 3, lambda cluster: _is_calm(cluster) and len(cluster.members()) > 2),
    Action(faults.clock_jump, 6, _can_fail),
    Action(faults.damaged_state, 4, lambda cluster: _can_fail(cluster) and _can_lose_state(cluster)),
    Action(faults.damaged_record, 6, _can_damage_record),
    Action(faults.damaged_pvc, 1, lambda cluster: _no_fault(cluster) and _can_damage_record(cluster)),
    Action(faults.cloned_disk, 3, _no_fault),
    Action(procedures.interrupted_move, 4, lambda cluster: not cluster.faults and _several(cluster)),
    Action(procedures.reapply, 8, _running),
    Action(procedures.restart_pod, 5, _running),
    Action(procedures.restart_agent, 6, _running),
    Action(procedures.drain, 5, _running),
    Action(procedures.reboot, 5, _running),
    Action(procedures.failed_upgrade, 3, _running),
    Action(procedures.leave, 3, _can_leave),
    Action(procedures.rejoin, 3, _can_rejoin),
    Action(procedures.reinstall, 4, _can_lose_state),
    Action(procedures.back_up, 4, lambda cluster: cluster.healthy()),
    Action(procedures.restore_node, 3, lambda cluster: cluster.backup and _can_lose_state(cluster)),
    Action(procedures.restore_cluster, 2, lambda cluster: cluster.backup and not cluster.faults),
    Action(procedures.back_up_offsite, 4, lambda cluster: cluster.healthy()),
    Action(procedures.restore_offsite, 4, lambda cluster: cluster.has_offsite_backup and not cluster.faults),
    Action(procedures.restore_beside_volume, 3, lambda cluster: _is_calm(cluster) and not _several(cluster)),
    Action(procedures.replicate, 10, _running),
    Action(procedures.fail_over, 12, _can_fail_over),
    Action(procedures.move, 7, _several),
    Action(procedures.upgrade, 50, lambda cluster: any(node.version == 'old' for node in cluster.running())),
    Action(storage.full_replica_disk, 2, _several_calm),
    Action(storage.interrupted_refresh, 4, _several_calm),
    Action(storage.interrupted_restore, 2, _is_calm),
    Action(storage.interrupted_rollback, 2, _is_calm),
    Action(storage.prune_during_backup, 2, _several_calm),
    Action(storage.damaged_repository, 2, _is_calm),
    Action(procedures.days_pass, 7, lambda cluster: True),
)
NAMES = [action.run.__name__ for action in ACTIONS]


class Driver:
    def __init__(self, cluster, seed, names):
        self.cluster, self.seed = cluster, seed
        self.actions = {action.run.__name__: action for action in ACTIONS if action.run.__name__ in names}
        self.counts, self.seconds = collections.Counter(), collections.Counter()  # by action
        self.sizes = collections.Counter()  # the steps that began with each number of members

    def step(self, number, chosen=None):
        """Runs a random action or the chosen one. The fault of a chosen action lasts only if its name ends with "+"."""
        cluster, random, began_at = self.cluster, random_module.Random(f'{self.seed}/{number}'), time.monotonic()
        cluster.supervise()
        name = chosen.rstrip('+') if chosen else self._due(number) or self._choose(random)
        if name:
            self._run(number, name, random)
        # About half of the faults last into the next step.
        if not (chosen.endswith('+') if chosen else name and random.random() < 0.45):
            self.repair()
        elif not cluster.faults:
            cluster.recover()
        self.seconds[name] += time.monotonic() - began_at

    def _run(self, number, name, random):
        cluster, action = self.cluster, self.actions[name]
        members = ', '.join(f'{node} ({node.fault})' if node.fault else node.name for node in cluster.members())
        journal.log(f'step {number}: {name} (database on {cluster.client.node}; members: {members})')
        if not action.possible(cluster):
            raise journal.Failure(f'{name} is not possible in this state; see ACTIONS in driver.py')
        self.counts[name] += 1
        self.sizes[len(cluster.members())] += 1
        if fault := action.run(cluster, random):
            next(fault)
            cluster.faults.append(fault)
            self._hold(random)

    def _due(self, number):
        """Returns an action that is not left to chance, after repairing the faults that could prevent it."""
        cluster, size = self.cluster, self.cluster.size
        if number % ROUND_STEPS >= ROUND_STEPS - RESIZED_STEPS:
            others = [other for other in (1, 2, 3) if other != size]
            size = others[number // ROUND_STEPS % len(others)]
        name = None
        if len(cluster.members()) != size:
            name = 'leave' if len(cluster.members()) > size else 'rejoin'
        elif self.counts['long_outage'] < (number + OUTAGE_STEPS // 2) // OUTAGE_STEPS:
            name = 'long_outage'
        if name not in self.actions:
            return None
        if cluster.faults:
            self.repair()
        return name

    def _choose(self, random):
        weights = {name: action.weight * (1 if self.counts[name] else UNUSED_FACTOR)
                   for name, action in self.actions.items() if action.weight and action.possible(self.cluster)}
        return random.choices(list(weights), weights.values())[0] if weights else None

    def _hold(self, random):
        """Lets a fault act. Some outages last until the status oracle has checked every node twice."""
        cluster, long = self.cluster, random.random() < 0.2
        journal.pause(random.choice((0.2, 1, 2, 5)))
        if long and cluster.running():
            journal.pause(1)
            checks_count = cluster.status_oracle.checks_count + 2
            journal.wait(2 * status.DETECTION_S,
                         lambda: cluster.client.down_for_s() < 1 or cluster.status_oracle.checks_count >= checks_count)

    def repair(self):
        """Repairs the newest fault first, so that each repair finds the nodes that its fault left intact."""
        while self.cluster.faults:
            fault = self.cluster.faults.pop()
            journal.detail(f'repair of {fault.__name__}')
            next(fault, None)
        self.cluster.recover()
