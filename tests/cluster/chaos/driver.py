"""Chooses the steps. Each step has its own random generator, so its choices do not depend on earlier timing."""
import collections
import random as random_module

import faults
import journal
import procedures
import status
import storage

FAULTS_MAX = 2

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


def _can_leave(cluster):
    return _several(cluster) and _can_lose_state(cluster)


def _can_rejoin(cluster):
    return cluster.healthy() and any(not node.member and not node.fault for node in cluster.nodes)


def _can_fail_over(cluster):
    replicas = cluster.copies.replication.get('replicas', [])
    return not cluster.faults and _several(cluster) and any('instantMs' in replica for replica in replicas)


def _is_calm(cluster):
    """The checks of storage.py rely on the reports of the new version."""
    return not cluster.faults and _several(cluster) and all(node.version == 'new' for node in cluster.members())


def _running(cluster):
    return cluster.running()


ACTIONS = (
    Action(faults.power_cut, 8, _can_fail),
    Action(faults.blackout, 3, lambda cluster: not cluster.faults),
    Action(faults.partition, 7, _can_partition),
    Action(faults.full_disk, 5, _can_fail),
    Action(faults.clock_jump, 6, _can_fail),
    Action(faults.damaged_state, 4, lambda cluster: _can_fail(cluster) and _can_lose_state(cluster)),
    Action(faults.cloned_disk, 3, lambda cluster: not cluster.faults),
    Action(procedures.interrupted_move, 4, lambda cluster: not cluster.faults and _several(cluster)),
    Action(procedures.reapply, 8, _running),
    Action(procedures.restart_pod, 5, _running),
    Action(procedures.restart_agent, 6, _running),
    Action(procedures.drain, 5, _running),
    Action(procedures.reboot, 5, _running),
    Action(procedures.failed_upgrade, 3, _running),
    Action(procedures.leave, 5, _can_leave),
    Action(procedures.rejoin, 10, _can_rejoin),
    Action(procedures.reinstall, 4, _can_lose_state),
    Action(procedures.back_up, 4, lambda cluster: cluster.healthy()),
    Action(procedures.restore_node, 3, lambda cluster: cluster.backup and _can_lose_state(cluster)),
    Action(procedures.restore_cluster, 2, lambda cluster: cluster.backup and not cluster.faults),
    Action(procedures.back_up_offsite, 4, lambda cluster: cluster.healthy()),
    Action(procedures.restore_offsite, 4, lambda cluster: cluster.has_offsite_backup and not cluster.faults),
    Action(procedures.replicate, 10, _running),
    Action(procedures.fail_over, 12, _can_fail_over),
    Action(procedures.move, 7, _several),
    Action(procedures.upgrade, 50, lambda cluster: any(node.version == 'old' for node in cluster.running())),
    Action(storage.full_replica_disk, 2, _is_calm),
    Action(storage.interrupted_refresh, 4, _is_calm),
    Action(storage.interrupted_restore, 2, _is_calm),
    Action(storage.interrupted_rollback, 2, _is_calm),
    Action(storage.prune_during_backup, 2, _is_calm),
    Action(storage.damaged_repository, 2, _is_calm),
    Action(procedures.days_pass, 7, lambda cluster: True),
)
NAMES = [action.run.__name__ for action in ACTIONS]


class Driver:
    def __init__(self, cluster, seed, names):
        self.cluster, self.seed = cluster, seed
        self.actions = [action for action in ACTIONS if action.run.__name__ in names]
        self.counts = collections.Counter()

    def step(self, number):
        cluster, random = self.cluster, random_module.Random(f'{self.seed}/{number}')
        cluster.supervise()
        action = self._choose(random)
        if action:
            journal.log(f'step {number}: {action.run.__name__} (database on {cluster.client.node})')
            self.counts[action.run.__name__] += 1
            fault = action.run(cluster, random)
            if fault:
                next(fault)
                cluster.faults.append(fault)
                self._hold(random)
        # About half of the faults last into the next step.
        if not action or random.random() < 0.55:
            self.repair()
        elif not cluster.faults:
            cluster.recover()

    def _choose(self, random):
        actions = [action for action in self.actions if action.possible(self.cluster)]
        return random.choices(actions, [action.weight for action in actions])[0] if actions else None

    def _hold(self, random):
        """Lets a fault act. Some outages last until the status oracle has checked every node twice."""
        cluster, long = self.cluster, random.random() < 0.2
        journal.pause(random.choice((0.2, 1, 2, 5)))
        if long:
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
