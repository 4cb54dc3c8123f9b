"""What holds whichever nodes and victims a scheduler chooses. Each function yields (bound, message) for what is violated."""
from manifests import CAPACITY, PRIORITIES, requests, strategy, topology
from runner import ACTIVE, RUNNING, pods_of


def tolerates(template, effect):
    what = template.get('tolerate')
    return what in ('all', effect) or (isinstance(what, int) and effect == 'NoExecute')


def suits_node(model, app, template, name):
    node, get = model.nodes[name], template.get
    return all((get('on', name) == name, get('node', name) == name, name in get('in', name), name not in get('notin', ''),
                get('disk') in (None, node.labels.get('disk')), not node.cordoned or model.kinds[app] == 'ds',
                node.taint in (None, 'PreferNoSchedule') or tolerates(template, node.taint)))


def is_eligible(model, pod, name):
    template = model.templates[pod.app, pod.v]
    return suits_node(model, pod.app, template, name) and not template.get('gate') and not template.get('scheduler')


def is_near(model, rule, name, other_name):
    key = topology(rule)[1]
    return model.nodes[name].labels[key] == model.nodes[other_name].labels[key]


def has_room(model, pod, name, others):
    """Checks resources, host ports and anti-affinity."""
    template, rest = model.templates[pod.app, pod.v], [(other, model.templates[other.app, other.v]) for other in others]
    local = [theirs for other, theirs in rest if other.node == name]
    rules = [(rule, other.node) for other, theirs in rest
             for rule, app in ((template.get('apart', ''), other.app), (theirs.get('apart', ''), pod.app)) if topology(rule)[0] == app]
    return all(sum(requests(each)[key] for each in (template, *local)) <= limit for key, limit in CAPACITY.items()) and \
        not any('port' in template and 'port' in theirs for theirs in local) and \
        not any(is_near(model, rule, name, other_name) for rule, other_name in rules)


def has_company(model, pod, name, others):
    rule = model.templates[pod.app, pod.v].get('beside')
    return not rule or any(other.app == topology(rule)[0] and is_near(model, rule, name, other.node) for other in others)


def is_crowded(model):
    """Returns true if the nodes of some pods can decide where others fit."""
    return any({'size', 'memory', 'port', 'apart', 'beside', 'spread'} & set(template) for template in model.templates.values())


def preference(model, pod, name):
    """Lower is better."""
    template = model.templates[pod.app, pod.v]
    return (model.nodes[name].taint == 'PreferNoSchedule' and not tolerates(template, 'PreferNoSchedule'),
            [*template.get('prefer', '').split(','), name].index(name))


def running_pod(model, pod, others):
    where, template = f'a pod of v{pod.v} on {pod.node}', model.templates[pod.app, pod.v]
    if model.nodes[pod.node].taint == 'NoExecute' and not tolerates(template, 'NoExecute'):
        yield 'eviction', f'{where} does not tolerate the NoExecute taint'
    if not has_room(model, pod, pod.node, others):
        yield 'room', f'{where} conflicts with other pods'
    if pod.new and not (is_eligible(model, pod, pod.node) and has_company(model, pod, pod.node, others)):
        yield 'eligibility', f'{where} was not allowed to start there'
    elif pod.new and not is_crowded(model) and model.kinds[pod.app] != 'ds' and \
            any(is_eligible(model, pod, name) and preference(model, pod, name) < preference(model, pod, pod.node) for name in model.nodes):
        yield 'preference', f'{where} prefers another node'


def pending_pod(model, pod, others):
    def priority(of):
        return PRIORITIES.get(model.templates[of.app, of.v].get('priority'), 0)
    template = model.templates[pod.app, pod.v]
    staying = [other for other in others if template.get('priority') == 'polite' or priority(other) >= priority(pod)]
    for name in model.nodes if model.kinds[pod.app] != 'ds' and 'spread' not in template else []:
        if is_eligible(model, pod, name) and any(has_room(model, pod, name, rest) and has_company(model, pod, name, rest)
                                                 for rest in (others, staying)):
            yield 'waiting', f'a Pending pod of v{pod.v} could run on {name}'


def placement(model, app, outcome):
    known = [pod for pod in pods_of(outcome, None, ACTIVE) if (pod.app, pod.v) in model.templates and pod.node in ('', *model.nodes)]
    awaits = app in model.objects and model.objects[app].spec.get('backoff') == 0  # See `at-most-once`.
    if any(pod not in known and not (awaits and pod.state == 'unready') for pod in pods_of(outcome, app, ACTIVE)):
        yield 'identity', 'a pod has wrong labels, or is on a lost node'
    for pod in known:
        if pod.app == app:
            yield from (running_pod if pod.node else pending_pod)(model, pod, [other for other in known if other.node and other is not pod])


def status(item, app, outcome):
    active, ready = pods_of(outcome, app, ACTIVE), pods_of(outcome, app, ['ready'])
    replicas = {'replicas': active, 'readyReplicas': ready}
    revised = {**replicas, 'updatedReplicas': [pod for pod in active if pod.v == item.template['v']]}
    counts = {'deploy': revised, 'sts': revised, 'rs': replicas, 'rc': replicas, 'job': {'active': active, 'ready': ready}}
    for field, pods in counts.get(item.kind, {}).items():
        if outcome.get(f'{app}.{field}', 0) != len(pods):
            yield f'count of {field}', f'the status does not show {len(pods)}'


def limits(item, replicas):
    """Returns maxSurge and maxUnavailable."""
    def resolve(value, rounding):
        return value if isinstance(value, int) else (int(value[:-1]) * replicas + rounding) // 100
    rolling = strategy(item).get('rollingUpdate', {})
    if item.spec.get('strategy') == 'Recreate':
        return 0, replicas
    surge, unavailable = resolve(rolling.get('maxSurge', 0), 99), resolve(rolling.get('maxUnavailable', 0), 0)
    return surge, unavailable if surge else max(unavailable, 1)


def counts(item, app, actions, before, after):
    replicas = after.get(f'{app}.desired', after.get(f'{app}.desiredNumberScheduled', 0))
    if item.kind in ('deploy', 'rs', 'rc') and len(pods_of(after, app, ACTIVE)) < replicas:
        yield 'demand', f'fewer than {replicas} pods exist'
    if not all(action.verb in ('edit', 'undo', 'set', 'scale', 'wait') for action in actions) or item.kind not in ('deploy', 'sts', 'ds'):
        return
    if item.kind == 'ds' and {pod.node for pod in pods_of(before, app)} != {pod.node for pod in pods_of(after, app)}:
        return
    # An autoscaler may have corrected the step's count, and a StatefulSet keeps its surplus pods until the others are Ready.
    asked = [replicas, *(action.options['replicas'] for action in actions if action[:2] == ('scale', app))]
    extra = after.get(f'{app}.numberMisscheduled', 0) + \
        sum(int(pod.ordinal) >= item.spec.get('start', 0) + replicas for pod in pods_of(before, app) if pod.ordinal)
    if after.get(f'{app}.low', 0) < min(len(pods_of(before, app, ['ready'])), min(asked) - limits(item, min(asked))[1]):
        yield 'floor', f'the Ready pods fell to {after.get(f"{app}.low", 0)}'
    if after.get(f'{app}.high', 0) > max(len(pods_of(before, app, RUNNING)), max(asked) + limits(item, max(asked))[0] + extra):
        yield 'ceiling', f'the running pods rose to {after[f"{app}.high"]}'


def violations(model, app, actions, before, after):
    found = dict(placement(model, app, after))
    if app in model.objects:
        found.update([*status(model.objects[app], app, after), *counts(model.objects[app], app, actions, before, after)])
        # As in Kubernetes, preemption ignores maxUnavailable, even within one workload.
        priorities = [[model.templates.get(pod[:2], {}).get('priority') for pod in pods]
                      for pods in ([pod for pod in pods_of(after) if pod.new], pods_of(before, app, ['ready']))]
        if is_crowded(model) and 'high' in priorities[0] and {None, 'low'} & set(priorities[1]) and pods_of(after, app, ['pending']):
            found.pop('floor', None)
    return found
