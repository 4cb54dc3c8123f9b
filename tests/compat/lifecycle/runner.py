"""Runs the steps of a sequence on either kind of cluster, and describes the outcome of each.

An outcome maps NAME.FIELD to a value, and omits zeros. Besides the fields of its status, a workload has `pods`, `desired`
(spec.replicas), `low` (the fewest Ready pods during the step) and `high` (the most running pods).
"""
from collections import Counter, namedtuple

from manifests import KINDS, PRIORITIES, manifest, merge_patch, path
from sequence import NODE_VERBS, Model, parse

RUNNING = ('starting', 'unready', 'ready')
ACTIVE = (*RUNNING, 'pending')
SETTLE_ATTEMPTS = 15

# `ordinal` is empty outside of StatefulSets. `new` is "new" if the pod got its node during this step.
Pod = namedtuple('Pod', 'app v ordinal state node new')


def pods_of(outcome, app=None, states=None):
    rows = ((key[:-5], *word.split('/')) for key, words in sorted(outcome.items()) if key.endswith('.pods') for word in words.split())
    return [Pod(name, int(v), ordinal, state, *rest) for name, v, ordinal, state, *rest in rows
            if app in (None, name) and state in (states or [state])]


def state_of(pod):
    status = pod.get('status', {})
    if 'deletionTimestamp' in pod['metadata']:
        return 'terminating'
    if status.get('phase') in ('Succeeded', 'Failed'):
        return status['phase'].lower()
    if not pod['spec'].get('nodeName'):
        return 'pending'
    return 'ready' if has_condition(pod, 'Ready') else 'unready' if status.get('phase') == 'Running' else 'starting'


def has_condition(item, *types):
    return any(each['type'] in types and each['status'] == 'True' for each in item['status'].get('conditions') or [])


class Extremes:
    """Follows the changes of pods, to find each workload's `low` and `high`."""

    def __init__(self):
        self.states, self.values = {}, {}

    def note(self, pod, app, state):
        self.states.setdefault(app, {})[pod] = state
        self.values.setdefault(f'{app}.low', 0)
        self.measure(app)

    def measure(self, app):
        counts = Counter(list(self.states[app].values()))
        for field, choose, count in ('low', min, counts['ready']), ('high', max, sum(counts[state] for state in RUNNING)):
            self.values[f'{app}.{field}'] = choose(count, self.values.get(f'{app}.{field}', count))

    def reset(self):
        self.values = {}
        for app in list(self.states):
            self.measure(app)


def is_waiting(kind, item, objects):
    """Returns true if a controller has work left that may begin only after a delay."""
    spec, status = item['spec'], item.get('status', {})
    if kind == 'job':
        left = spec.get('completions', spec.get('parallelism', 1)) - status.get('succeeded', 0)
        return not has_condition(item, 'Complete', 'Failed', 'Suspended') and status.get('active', 0) != min(spec.get('parallelism', 1), left)
    if kind == 'hpa':
        replicas = objects['w'][1]['spec'].get('replicas', 1) if 'w' in objects else 0
        return replicas != 0 and not spec.get('minReplicas', 1) <= replicas <= spec['maxReplicas']
    return bool(KINDS[kind].counts) and any((status.get('observedGeneration') != item['metadata']['generation'],
                                             status.get('readyReplicas', 0) != status.get('availableReplicas', 0),
                                             status.get('numberReady', 0) != status.get('numberAvailable', 0)))


class Runner:
    def __init__(self, cluster, steps):
        self.cluster, self.model = cluster, Model()
        self.errors, self.placed, self.placed_before = [], set(), set()
        self.write('POST', '/api/v1/namespaces', {'metadata': {'name': cluster.namespace}})
        for name, value in PRIORITIES.items():
            if any(f'priority={name}' in step for step in steps):
                cluster.call('POST', '/apis/scheduling.k8s.io/v1/priorityclasses', {
                    'metadata': {'name': name}, 'value': value, 'preemptionPolicy': 'Never' if name == 'polite' else 'PreemptLowerPriority'})
        for name in self.model.nodes:
            self.update_node(name)
        assert not self.errors, self.errors
        cluster.propagate()

    def write(self, method, url, body=None):
        code, response = self.cluster.call(method, url, body)
        if code >= 300:
            self.errors.append((code, response.get('message')))

    def path(self, kind, name=''):
        return path(kind, self.cluster.namespace, name)

    def pods(self):
        """Returns (Pod, name, UID) for each pod, oldest template first."""
        rows = []
        for pod in self.cluster.pods():
            name, uid, labels = (pod['metadata'].get(key, {}) for key in ('name', 'uid', 'labels'))
            app, node = labels.get('app', 'unlabeled'), pod['spec'].get('nodeName', '').removeprefix(self.cluster.node_prefix)
            ordinal = name.rpartition('-')[2] if self.model.kinds.get(app) == 'sts' else ''
            new = 'new' if node and (uid, node) not in self.placed_before else ''
            rows.append((Pod(app, int(labels.get('v', 0)), ordinal, state_of(pod), node, new), name, uid))
        return sorted(rows)

    # ---- Actions

    def update_node(self, name):
        node = self.model.nodes[name]
        self.write('PATCH', f'/api/v1/nodes/{self.cluster.node_prefix}{name}', {'metadata': {'labels': node.labels}, 'spec': {
            'unschedulable': node.cordoned, 'taints': node.taint and [{'key': 'test', 'effect': node.taint}]}})

    def evict(self, name):
        self.write('POST', self.path('pod', name) + '/eviction', {'apiVersion': 'policy/v1', 'kind': 'Eviction', 'metadata': {'name': name}})

    def act_on_node(self, verb, node):
        if verb == 'lose':
            self.cluster.lose_node(node)
            return
        if verb == 'add':
            self.cluster.add_node(node)
        self.update_node(node)
        self.cluster.propagate()
        for pod, name, _ in self.pods() if verb == 'drain' else []:
            if pod.node == node and pod.state in RUNNING and self.model.kinds.get(pod.app) != 'ds':
                self.evict(name)
                if 'pdb' in self.model.kinds.values():  # Otherwise, the next eviction would race with the replacement.
                    self.cluster.await_quiet()

    def act_on_pods(self, verb, app, which):
        names = [name for pod, name, _ in self.pods() if pod.app == app and pod.state in (['ready'] if which == 'ready' else ACTIVE)]
        for name in {None: names[:1], 'last': names[-1:], 'ready': names, 'all': names}[which]:
            if verb == 'evict':
                self.evict(name)
            else:
                self.write('DELETE', self.path('pod', name))

    def act(self, action):
        verb, name, argument, options = action
        before, self.model = self.model, self.model.after([action])
        kind = self.model.kinds.get(name)
        if verb in NODE_VERBS:
            self.act_on_node(verb, name)
        elif verb in ('kill', 'evict'):
            self.act_on_pods(verb, name, argument)
        elif verb == 'create':
            self.write('POST', self.path(kind), manifest(self.model, name, self.cluster))
        elif verb in ('edit', 'set', 'undo'):
            self.write('PATCH', self.path(kind, name), merge_patch(*(manifest(model, name, self.cluster) for model in (before, self.model))))
        elif verb == 'scale':
            self.write('PATCH', self.path(kind, name) + '/scale', {'spec': options})
        elif verb == 'delete':
            self.write('DELETE', self.path(kind, name) + f'?propagationPolicy={argument or "Background"}')
        elif verb == 'wait':
            self.cluster.wait(int(name))
        else:
            assert verb == 'compare', action

    # ---- Outcomes

    def run(self, step):
        self.errors, self.placed_before = [], self.placed
        self.cluster.extremes.reset()
        for action in parse(step):
            self.act(action)
        return self.settle()

    def settle(self):
        kinds = sorted({'job' if item.kind == 'cron' else item.kind for item in self.model.objects.values()} - {'pod', 'quota'})
        for _ in range(SETTLE_ATTEMPTS):
            self.cluster.await_quiet()
            objects = {item['metadata']['name']: (kind, item) for kind in kinds for item in self.cluster.call('GET', self.path(kind))[1]['items']}
            pods = self.pods()
            busy = any(pod.state in ('starting', 'terminating') for pod, _, _ in pods) or not self.cluster.is_quiet() or \
                any(is_waiting(*entry, objects) for entry in objects.values())
            if not busy:
                break
        self.placed = {(uid, pod.node) for pod, _, uid in pods}
        return self.describe(objects, [pod for pod, _, _ in pods], busy)

    def describe(self, objects, pods, busy):
        # A controller may delete a pod just before the step does, so 404 is no refusal.
        refused = ' '.join(sorted({str(code) for code, _ in self.errors if code != 404}))
        outcome = {'step.unsettled': int(busy), 'step.refused': refused, **self.cluster.extremes.values}
        for app in {pod.app for pod in pods}:
            outcome[f'{app}.pods'] = ' '.join('/'.join(map(str, pod[1:])) for pod in pods if pod.app == app)
        for name, (kind, item) in objects.items():
            if name in self.model.objects and KINDS[kind].counts:
                fields = {field: item['status'].get(field) for field in KINDS[kind].counts.split()}
                fields.update({each['type']: f'{each["status"]} {each.get("reason")}' for each in item['status'].get('conditions') or []})
                outcome.update({f'{name}.{field}': value for field, value in fields.items()})
                outcome[f'{name}.desired'] = item['spec'].get('replicas')
        return {key: value for key, value in outcome.items() if value}
