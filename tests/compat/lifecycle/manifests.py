"""Builds Kubernetes objects from the options of a sequence."""
from collections import namedtuple

from sequence import HOST

Kind = namedtuple('Kind', 'api name counts')
REPLICAS = 'replicas readyReplicas availableReplicas'
KINDS = {
    'deploy': Kind('apps/v1', 'Deployment', REPLICAS + ' updatedReplicas unavailableReplicas'),
    'sts': Kind('apps/v1', 'StatefulSet', REPLICAS + ' updatedReplicas'),
    'rs': Kind('apps/v1', 'ReplicaSet', REPLICAS),
    'rc': Kind('v1', 'ReplicationController', REPLICAS),
    'ds': Kind('apps/v1', 'DaemonSet', 'desiredNumberScheduled currentNumberScheduled updatedNumberScheduled numberReady '
                                       'numberAvailable numberMisscheduled'),
    'job': Kind('batch/v1', 'Job', 'active ready succeeded failed'),
    'cron': Kind('batch/v1', 'CronJob', ''),
    'pod': Kind('v1', 'Pod', ''),
    'pdb': Kind('policy/v1', 'PodDisruptionBudget', 'disruptionsAllowed currentHealthy desiredHealthy expectedPods'),
    'hpa': Kind('autoscaling/v2', 'HorizontalPodAutoscaler', ''),
    'quota': Kind('v1', 'ResourceQuota', ''),
}
PRIORITIES = {'low': 10, 'high': 1000, 'polite': 1000}
CAPACITY = {'cpu': 8000, 'memory': 8192}  # Of each node, in millicores and MiB.
REQUIRED, PREFERRED = 'requiredDuringSchedulingIgnoredDuringExecution', 'preferredDuringSchedulingIgnoredDuringExecution'


def path(kind, namespace, name=''):
    api, title, _ = KINDS[kind]
    return f'/{"api" if api == "v1" else "apis"}/{api}/namespaces/{namespace}/{title.lower()}s/{name}'.rstrip('/')


def pruned(value):
    """Removes the fields that are None or empty."""
    if isinstance(value, dict):
        return {key: item for key, item in zip(value, map(pruned, value.values())) if item not in (None, {}, [])}
    return list(map(pruned, value)) if isinstance(value, list) else value


def merge_patch(old, new):
    if not isinstance(old, dict) or not isinstance(new, dict):
        return new
    return {key: merge_patch(old.get(key), new.get(key)) for key in {**old, **new} if old.get(key) != new.get(key)}


def requests(template):
    return {'cpu': template.get('cpu', template.get('size', 0) * 2000), 'memory': template.get('memory', 0)}


def topology(text):
    """Splits APP or APP:zone into the name and a topology key."""
    app, _, key = text.partition(':')
    return app, key or HOST


def selector(app):
    return {'matchLabels': {'app': app}}


def affinity(template):
    def nodes(operator, names):
        return {'matchExpressions': [{'key': HOST, 'operator': operator, 'values': names.split(',')}]}
    required = [nodes(operator, template[operator.lower()]) for operator in ('In', 'NotIn') if operator.lower() in template]
    preferred = [{'weight': 100 - 20 * rank, 'preference': nodes('In', name)}
                 for rank, name in enumerate(template.get('prefer', '').split(',')) if name]
    return {'nodeAffinity': {REQUIRED: {'nodeSelectorTerms': required}, PREFERRED: preferred},
            'podAffinity': {REQUIRED: pod_terms(template, 'beside')},
            'podAntiAffinity': {REQUIRED: pod_terms(template, 'apart'),
                                PREFERRED: [{'weight': 10, 'podAffinityTerm': term} for term in pod_terms(template, 'avoid')]}}


def pod_terms(template, option, **more):
    app, key = topology(template.get(option, ''))
    return [{'labelSelector': selector(app), 'topologyKey': key, **more}] if app else []


def tolerations(what):
    more = {'effect': 'NoExecute', 'tolerationSeconds': what} if isinstance(what, int) else {} if what == 'all' else {'effect': what}
    return what and [{'key': 'test', 'operator': 'Exists', **more}]


def pod_template(name, item, cluster):
    get, amounts = item.template.get, requests(item.template)
    container = {'name': 'main', 'image': get('image', 'ready') + ':1',
                 'ports': get('port') and [{'containerPort': 80, 'hostPort': get('port')}],
                 'resources': {'requests': {key: f'{amounts[key]}{unit}' for key, unit in (('cpu', 'm'), ('memory', 'Mi')) if amounts[key]}}}
    return {'metadata': {'labels': {'app': name, 'v': str(get('v'))}}, 'spec': {
        'containers': [container],
        'restartPolicy': 'Never' if item.kind in ('job', 'cron') else None,
        'automountServiceAccountToken': False,
        'nodeName': get('node') and cluster.node_prefix + get('node'),
        'nodeSelector': {HOST: get('on'), 'disk': get('disk'), **cluster.node_selector},
        'affinity': affinity(item.template),
        'topologySpreadConstraints': pod_terms(item.template, 'spread', maxSkew=1, whenUnsatisfiable='DoNotSchedule') +
        pod_terms(item.template, 'softspread', maxSkew=1, whenUnsatisfiable='ScheduleAnyway'),
        'tolerations': tolerations(get('tolerate')),
        'priorityClassName': get('priority'),
        'schedulingGates': get('gate') and [{'name': 'example.com/wait'}],
        'schedulerName': get('scheduler')}}


def strategy(item):
    get = item.spec.get
    surge, unavailable = ('25%', '25%') if item.kind == 'deploy' else (0, 1)
    rolling = {'maxSurge': get('surge', surge), 'maxUnavailable': get('unavailable', unavailable)}
    if get('strategy', 'RollingUpdate') != 'RollingUpdate':
        return {'type': get('strategy')}
    return {'type': 'RollingUpdate', 'rollingUpdate': {'partition': get('partition', 0)} if item.kind == 'sts' else rolling}


def manifest(model, name, cluster):
    item = model.objects[name]
    get, template = item.spec.get, pod_template(name, item, cluster)
    replicated = {'template': template, 'selector': selector(name), 'replicas': get('replicas'), 'minReadySeconds': get('minready')}
    revised = {**replicated, 'revisionHistoryLimit': get('history')}
    target = KINDS[model.kinds.get('w', 'deploy')]
    spec = {
        'pod': template['spec'],
        'rs': replicated,
        'rc': {**replicated, 'selector': {'app': name}},
        # A slow recording must not reach the default deadline.
        'deploy': {**revised, 'strategy': strategy(item), 'paused': get('paused'), 'progressDeadlineSeconds': get('deadline', 86400)},
        'sts': {**revised, 'updateStrategy': strategy(item), 'serviceName': name, 'podManagementPolicy': get('policy'),
                'ordinals': {'start': get('start')}},
        'ds': {**revised, 'updateStrategy': strategy(item), 'replicas': None},
        'job': {'template': template, 'parallelism': get('replicas'), 'completions': get('completions'), 'completionMode': get('mode'),
                'backoffLimit': get('backoff'), 'suspend': get('suspend'), 'activeDeadlineSeconds': get('deadline')},
        'cron': {'jobTemplate': {'spec': {'template': template, 'backoffLimit': 2}}, 'suspend': get('suspend'),
                 'schedule': '0 0 29 2 *' if get('rarely') else '* * * * *', 'concurrencyPolicy': get('policy', 'Forbid')},
        'pdb': {'selector': selector(get('of', 'w')), 'minAvailable': get('min'), 'maxUnavailable': get('unavailable')},
        'hpa': {'scaleTargetRef': {'apiVersion': target.api, 'kind': target.name, 'name': 'w'}, 'minReplicas': get('min'),
                'maxReplicas': get('max')},
        'quota': {'hard': {'pods': str(get('pods'))}},
    }[item.kind]
    metadata = {'name': name, **(template['metadata'] if item.kind == 'pod' else {})}
    return pruned({'apiVersion': KINDS[item.kind].api, 'kind': KINDS[item.kind].name, 'metadata': metadata, 'spec': spec})
