"""Explains a difference between the two sides: as a kind that the documentation lists, or as a free choice."""
from collections import Counter

from bounds import is_crowded, suits_node
from manifests import PRIORITIES
from runner import RUNNING, pods_of

FREE_CHOICE = 'free choice'
KINDS = {}  # The rules, by their names in docs/reference/workload-differences.md.
MAY_LEAVE_FEWER = ('quota-at-write', 'at-most-once', FREE_CHOICE)
REJECTIONS = {'quota-at-write', 'surge-with-host-port'}  # The objects differ from then on, so the comparison ends.
IN_PROGRESS = ('ReplicaSetUpdated', 'NewReplicaSetCreated', 'FoundNewReplicaSet', 'DeploymentResumed')


class Case:
    """One field of one object that differs after a step."""

    def __init__(self, step, name, field):
        self.step, self.name, self.field, self.kind = step, name, field, step.model.kinds.get(name)
        self.item, self.old_item = step.model.objects.get(name), step.old_model.objects.get(name)
        self.theirs, self.ours = (pods_of(side.after, name) for side in (step.kubernetes, step.shoal))
        self.before = [pods_of(side.before, name) for side in (step.kubernetes, step.shoal)]
        self.pods_differ = sorted(pod[:4] for pod in self.theirs) != sorted(pod[:4] for pod in self.ours)

    def values(self, field=None, default=0):
        return [side.after.get(f'{self.name}.{field or self.field}', default) for side in (self.step.kubernetes, self.step.shoal)]

    def did(self, *verbs):
        return any(action.verb in verbs for action in self.step.actions)

    def is_unfinished(self, pods, item=None):
        item = item or self.item
        return item and any(pod.v != item.template['v'] or pod.state != 'ready' for pod in pods)

    def has_enough_ready(self):
        """Surplus pods do not count."""
        end = self.values('desired')[0] + self.item.spec.get('start', 0) if self.item else 0
        theirs, ours = (sum(pod.state == 'ready' and int(pod.ordinal or -1) < end for pod in pods) for pods in (self.theirs, self.ours))
        return ours >= min(theirs, self.values('desired', theirs)[0])

    def follows_pods(self):
        """Returns true if other pods explain the field. The bounds still compare each status with its own pods."""
        return self.field == 'started' or (self.pods_differ and self.field != 'desired')


def kind(rule):
    KINDS[rule.__name__.replace('_', '-')] = rule


@kind
def computed_status(case):
    model, (theirs, ours) = case.step.model, case.values(default='')
    if case.field == 'Progressing' and case.item:
        was_resumed = case.item.spec.get('paused') is False and all(pod.v == case.item.template['v'] for pod in case.ours)
        return theirs.endswith(IN_PROGRESS) and (ours.endswith(IN_PROGRESS) or (was_resumed and ours == 'True NewReplicaSetAvailable'))
    if case.kind == 'ds' and case.pods_differ and (any(action.argument == 'NoExecute' for action in case.step.actions) or
                                                   (case.did('lose') and len(case.ours) >= case.values('desiredNumberScheduled')[1])):
        return len(case.ours) == len(case.theirs) - 1 and [pod for pod in case.theirs if pod.node] == [pod for pod in case.ours if pod.node]
    if case.kind == 'ds' and case.item and case.field not in ('pods', 'started'):
        eligible = sum(suits_node(model, case.name, case.item.template, node) for node in model.nodes)
        return case.values('desiredNumberScheduled')[0] != eligible == case.values('desiredNumberScheduled')[1]
    return case.field == 'Suspended' and (theirs, ours) == ('False JobResumed', '')


@kind
def rebalancing(case):
    old_nodes, nodes = (sorted(pod.node for pod in pods) for pods in (case.before[1], case.ours))
    # A node looks for a better spread every 30 s, so that move can fall into any later step.
    spreads = len(nodes) <= len(old_nodes) and (len(set(nodes)) > len(set(old_nodes)) or len(nodes) == len(old_nodes) and
                                                sum(map(nodes.count, nodes)) < sum(map(old_nodes.count, old_nodes)))
    return case.field == 'started' and case.kind in ('deploy', 'rs', 'rc') and not case.pods_differ and old_nodes != nodes and \
        (spreads or case.did('add', 'uncordon', 'untaint', 'label', 'delete')) and case.values('low')[1] >= case.values('low')[0]


@kind
def rollout_recovers(case):
    if not case.item or not case.follows_pods() or case.kind in ('rs', 'rc'):
        return False
    if case.kind == 'ds' and case.did('set') and case.old_item.spec.get('surge') and not case.pods_differ:
        return sum(bool(pod.new) for pod in case.ours) < sum(bool(pod.new) for pod in case.theirs)
    if case.kind == 'sts':
        return any(pod.v != case.item.template['v'] and pod.state != 'ready' for pod in case.theirs)
    if case.item.spec.get('strategy') == 'OnDelete':
        return any(pod.v != case.item.template['v'] and pod.state == 'pending' for pod in case.theirs)
    if case.did('edit', 'undo') and not case.item.spec.get('paused') and all(pod.v == case.item.template['v'] for pod in case.ours):
        old = [pod.state for pod in case.theirs if pod.v != case.item.template['v']]
        return old and 'ready' not in old
    return case.item.spec.get('strategy') == 'Recreate' and len(case.theirs) < len(case.ours) == case.values('desired')[0] and \
        all(pod.v == case.item.template['v'] for pod in case.ours)


@kind
def template_counts(case):
    if case.kind not in ('deploy', 'sts', 'ds') or not (case.item and case.old_item and case.follows_pods()):
        return False
    if case.item.spec.get('paused') and not any(case.before):  # Kubernetes scales its newest ReplicaSet up from zero.
        return len(case.ours) == len(case.theirs) and {pod.v for pod in case.ours} == {case.step.stable.get(case.name)}
    if not (case.is_unfinished(case.before[0], case.old_item) and case.is_unfinished(case.theirs) and case.is_unfinished(case.ours)):
        return False
    current = case.item.template['v']
    theirs, ours = (sum(pod.v == current for pod in pods) for pods in (case.theirs, case.ours))
    is_held = case.item.spec.get('paused') or case.item.spec.get('partition')
    if case.item.spec.get('strategy') == 'Recreate' and not is_held:
        return False
    return any(pod.v != current for pod in case.ours) and (ours <= theirs if is_held else ours >= min(theirs, 1))


@kind
def scale_down_spreads(case):
    states, nodes = ([sorted(getattr(pod, key) for pod in pods) for pods in (case.theirs, case.ours)] for key in ('state', 'node'))
    asked = max([0, *(action.options['replicas'] for action in case.step.actions if action[:2] == ('scale', case.name))])
    was_corrected = asked > len(case.ours) and 'h' in case.step.model.objects
    is_choice = was_corrected or (len(case.ours) < len(case.before[1]) and not any(pod.new for pod in case.ours))
    return (case.kind in ('rs', 'rc') or (case.kind == 'deploy' and not case.pods_differ)) and case.field in ('pods', 'started') and \
        is_choice and states[0] == states[1] and len(set(nodes[1])) >= len(set(nodes[0]))


@kind
def freed_room(case):
    return case.did('kill', 'evict') and case.step.is_generated and is_crowded(case.step.model) and case.follows_pods() and \
        any(pod.state == 'pending' for pod in case.before[1]) and sorted(pod[:3] for pod in case.theirs) == sorted(pod[:3] for pod in case.ours)


@kind
def pod_moves(case):
    return case.kind == 'pod' and case.item and not case.theirs and case.did('lose', 'taint')


def was_preempted(case):
    """On both sides, a new pod of higher priority has taken a node from the workload."""
    def priority(pod):
        return PRIORITIES.get(case.step.model.templates.get(pod[:2], {}).get('priority'), 0)

    def stopped(side):
        """Pods on one node can be equal, so they are counted."""
        return Counter(pod._replace(new='') for pod in pods_of(side.before, case.name, RUNNING)) - Counter(pods_of(side.after))
    return all(any(other.new and other.node == pod.node and priority(other) > priority(pod)
                   for pod in stopped(side) for other in pods_of(side.after))
               for side in (case.step.kubernetes, case.step.shoal))


@kind
def job_disruptions(case):
    if case.kind != 'job' or not case.item or case.values('failed')[1] >= case.values('failed')[0]:
        return False
    if all(case.values('Failed')):
        return case.field == 'failed'
    only_pending = [pod[:5] for pod in case.before[1] if pod.node] == [pod[:5] for pod in case.ours if pod.node and not pod.new]
    return (case.item.spec.get('backoff') != 0 or (only_pending and case.did('evict', 'kill'))) and \
        (case.field == 'failed' or case.values('Failed')[0]) and \
        (case.did('lose', 'taint', 'drain', 'evict', 'kill') or was_preempted(case))


@kind
def at_most_once(case):
    return case.kind == 'job' and case.item and case.item.spec.get('backoff') == 0 and \
        (case.did('lose') or (case.did('set') and len(case.before[1]) > case.item.spec.get('replicas', 1)))


@kind
def quota_at_write(case):
    return 'quota' in case.step.model.kinds.values() and case.step.shoal.after.get('step.refused') == '403'


@kind
def surge_with_host_port(case):
    return case.step.shoal.after.get('step.refused') == '422' and \
        any(item.kind == 'ds' and item.spec.get('surge') and 'port' in item.template for item in case.step.model.objects.values())


def was_overtaken(case):
    """kube-scheduler gave a node to a pod of lower priority while one that cannot preempt was backing off. Shoal did not."""
    def priority(pod):
        return case.step.model.templates.get(pod[:2], {}).get('priority')
    theirs, ours = ([pod for pod in pods_of(side.after) if pod.new] for side in (case.step.kubernetes, case.step.shoal))
    before, after = ({pod[:2] for pod in pods_of(outcome, None, ['pending'])} for outcome in case.step.kubernetes)
    return any(priority(first) == 'polite' and first[:2] in before & after and other.node == first.node and
               PRIORITIES.get(priority(other), 0) < PRIORITIES['polite'] and case.name in (first.app, other.app)
               for first in ours for other in theirs if theirs.count(other) > ours.count(other))


def is_race(case):
    """Returns true if the outcome depends on which pod or node Kubernetes happened to take first."""
    def agree(key):
        return sorted(map(key, case.theirs)) == sorted(map(key, case.ours))
    if not (case.item and case.pods_differ and case.follows_pods() and case.step.is_generated and is_crowded(case.step.model)):
        return False
    if case.item.spec.get('policy') == 'Parallel' and case.field == 'pods' and agree(lambda pod: pod[:3]) and \
            agree(lambda pod: (pod.v, pod.state, '' if pod.new or not pod.node else pod.ordinal)):
        return True  # Other ordinals got the room.
    if case.kind == 'ds' and case.did('edit', 'undo') and case.field in ('pods', 'started', 'updatedNumberScheduled') and \
            agree(lambda pod: (pod.state, pod.node)) and any(pod.state == 'pending' for pod in case.ours) and \
            not any(pod.state == 'pending' for pod in case.before[1]) and case.item.spec.get('strategy') != 'OnDelete':
        return True  # The rollout came to the full node sooner or later.
    theirs, ours = (Counter(pod for pod in pods if pod.node and not pod.new) for pods in (case.theirs, case.ours))
    if case.kind == 'deploy' and case.did('edit', 'undo') and case.has_enough_ready() and case.is_unfinished(case.theirs) and \
            {pod[:4] for pod in theirs - ours} & {pod[:4] for pod in ours - theirs}:
        return True  # The rollout stopped other old pods first, which freed other nodes.
    return was_overtaken(case)


def is_free_choice(case, causes):
    """Returns true if the outcome depends on where pods were, and the two sides had placed them differently."""
    def placed(side, app, nodes):
        return [pod[:5] for pod in pods_of(side.before, app, RUNNING) if nodes is None or pod.node in nodes]

    def differs(app=None, nodes=None):
        return placed(step.kubernetes, app, nodes) != placed(step.shoal, app, nodes)
    step = case.step
    emptied = [action.name for action in step.actions if action.verb in ('lose', 'drain') or action.argument == 'NoExecute']
    if case.name == 'step':
        return case.field == 'refused' and differs(None, emptied)
    if not case.follows_pods() and case.field != 'failed':
        return False
    theirs, ours = ([pod for pod in pods_of(side.after, None, RUNNING) if pod.app != case.name] for side in (step.kubernetes, step.shoal))
    if step.is_generated and is_crowded(step.model) and case.pods_differ and case.has_enough_ready() and \
            sorted(pod[:4] for pod in theirs) == sorted(pod[:4] for pod in ours) and sorted(theirs) != sorted(ours):
        return True  # Its neighbor's pods went to other nodes in this very step.
    if step.is_generated and is_crowded(step.model) and case.name == 'b' and 'w' in causes and case.item and case.pods_differ and \
            len(case.theirs) == len(case.ours):
        theirs, ours = ([pod.v for pod in pods if pod.node == case.item.template.get('on')] for pods in (theirs, ours))
        if theirs != ours:
            return True  # An accepted difference of this step has left other pods on its only node.
    return differs(case.name, emptied) or (step.is_generated and (case.kind == 'ds' or is_crowded(step.model)) and differs())


def inherited(case, causes):
    """Returns the reason for an earlier difference, or for that of another object, from which this one follows."""
    step, cause = case.step, case.step.causes.get(case.name)
    if case.kind == 'pdb':
        return causes.get('w')
    if case.field == 'unsettled':  # The runner waits for a Job to have as many pods as it asks for.
        return causes.get('w') == 'at-most-once' and not pods_of(step.shoal.after, None, ['starting']) and causes['w']
    if case.name == 'step':
        return case.field == 'refused' and case.did('evict', 'drain') and step.causes.get('w')
    if case.kind == 'job':
        return (case.field == 'failed' or cause != 'job-disruptions' or case.values('Failed')[0]) and cause
    if case.field == 'Progressing' and not cause and case.item == case.old_item and case.is_unfinished(case.ours):
        # It still shows on which side the rollout had finished while the pods differed.
        return case.values() == [side.before.get(f'{case.name}.Progressing') for side in (step.kubernetes, step.shoal)] and \
            step.causes.get(f'{case.name}.Progressing')
    if case.field in ('started', 'Progressing'):
        return cause
    # Where Kubernetes has finished a rollout, so must Shoal.
    must_agree = case.kind in ('deploy', 'sts', 'ds') and case.item and not case.is_unfinished(case.theirs) and \
        case.item.spec.get('strategy') != 'OnDelete' and not case.item.spec.get('partition') and not case.item.spec.get('paused')
    return case.follows_pods() and not must_agree and cause


def explain(step, name, field, causes):
    """Returns the reason, or None. `causes` says why the pods of other objects differ after this step."""
    case = Case(step, name, field)
    reasons = [inherited(case, causes), *(title for title, rule in KINDS.items() if rule(case)),
               (is_free_choice(case, causes) or is_race(case)) and FREE_CHOICE]
    return next((reason for reason in reasons if reason and (reason in MAY_LEAVE_FEWER or case.has_enough_ready())), None)
