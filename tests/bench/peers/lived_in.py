"""Creates the state of a cluster that has been in use for a long time, through the Kubernetes API. See README.md."""
import base64
import os
import random
import threading
import time

import images
from client import Rejected, in_parallel, until
from kube import MERGE, WATCH, has_condition, pod_spec
from rack import PATIENCE

SCALE = float(os.environ.get('BENCH_SCALE', 1))
NAMESPACES, SECRETS, DEFINITIONS, JOBS = (max(1, round(count * SCALE)) for count in (
    200, 1400, 40, 10000 * float(os.environ.get('BENCH_SCALE_JOBS', 1))))
APPS = 10 * NAMESPACES
SECRET_BYTES = [20_000, 50_000, 80_000, 100_000, 150_000, 300_000, 700_000]  # In base64. The mean is 200 KB.
JOBS_AT_ONCE = 100
NETWORKING = 'networking.k8s.io/v1'
KINDS = {'pods': ('v1', 'Pod'), 'configmaps': ('v1', 'ConfigMap'), 'secrets': ('v1', 'Secret'), 'services': ('v1', 'Service'),
         'deployments': ('apps/v1', 'Deployment'), 'jobs': ('batch/v1', 'Job'), 'ingresses': (NETWORKING, 'Ingress'),
         'networkpolicies': (NETWORKING, 'NetworkPolicy'), 'endpointslices': ('discovery.k8s.io/v1', 'EndpointSlice'),
         'namespaces': ('v1', 'Namespace'), 'customresourcedefinitions': ('apiextensions.k8s.io/v1', 'CustomResourceDefinition')}
WATCHED = list(KINDS)[:-2]


def path(resource, namespace=None, name=None):
    version = KINDS[resource][0]
    return '/'.join(filter(None, ['/api' if version == 'v1' else '/apis', version, namespace and 'namespaces', namespace, resource, name]))


def post(connection, resource, namespace, name, metadata=None, **fields):
    version, kind = KINDS[resource]
    return connection.ask('POST', path(resource, namespace),
                          {'apiVersion': version, 'kind': kind, 'metadata': {'name': name, **(metadata or {})}, **fields})


def team(number):
    return f'team-{number % NAMESPACES}'


def deployment_spec(app, replicas, node=None, **more):
    pod = pod_spec(images.server_command(), cpu='1m', nodeSelector={'kubernetes.io/hostname': node} if node else {}, **more)
    return {'replicas': replicas, 'selector': {'matchLabels': {'app': app}}, 'template': {'metadata': {'labels': {'app': app}}, 'spec': pod}}


def network_specs(namespace, app, port=8080):
    """Returns the specs of an application's Service, Ingress and NetworkPolicy. Each of them depends on `port`."""
    route = {'path': f'/{port}', 'pathType': 'Prefix', 'backend': {'service': {'name': app, 'port': {'number': 80}}}}
    return {'services': {'selector': {'app': app}, 'ports': [{'port': 80, 'targetPort': port}]},
            'ingresses': {'rules': [{'host': f'{app}.{namespace}.bench.example', 'http': {'paths': [route]}}]},
            'networkpolicies': {'podSelector': {'matchLabels': {'app': app}},
                                'ingress': [{'from': [{'podSelector': {}}], 'ports': [{'port': port}]}]}}


def expose(connection, namespace, app):
    for resource, spec in network_specs(namespace, app).items():
        post(connection, resource, namespace, app, spec=spec)


def _namespace(connection, number):
    post(connection, 'namespaces', None, team(number))
    post(connection, 'configmaps', team(number), 'settings', data={'team': team(number)})
    until(lambda: connection.raw('GET', f'/api/v1/namespaces/{team(number)}/serviceaccounts/default'), 60 * PATIENCE, 'a service account exists')


def _secret(connection, number):
    """Helm's releases are compressed, so the data is random."""
    data = random.Random(number).randbytes(SECRET_BYTES[number % len(SECRET_BYTES)] * 3 // 4)
    post(connection, 'secrets', team(number), f'sh.helm.release.v1.app-{number}.v1',
         {'labels': {'owner': 'helm', 'name': f'app-{number}', 'status': 'deployed'}},
         type='helm.sh/release.v1', data={'release': base64.b64encode(data).decode()})


def _definition(connection, number):
    """Creates a definition of 500 KB, most of which are descriptions."""
    def section(prefix, count, member):
        return {'type': 'object', 'properties': {f'{prefix}{index}': member() for index in range(count)}}

    generator, group = random.Random(number), f'operator{number}.bench.example'
    spec = section('section', 40, lambda: section('field', 40, lambda: {'type': 'string', 'description': generator.randbytes(115).hex(' ', 3)}))
    version = {'name': 'v1', 'served': True, 'storage': True, 'schema': {'openAPIV3Schema': {'type': 'object', 'properties': {'spec': spec}}}}
    post(connection, 'customresourcedefinitions', None, 'widgets.' + group,
         spec={'group': group, 'scope': 'Namespaced', 'names': {'plural': 'widgets', 'kind': 'Widget'}, 'versions': [version]})


def _job(connection, number, **more):
    return post(connection, 'jobs', team(number), f'job-{number}',
                spec={'template': {'spec': pod_spec(['/bin/busybox', 'true'], restartPolicy='Never')}, **more})


def _run_jobs(system, count):
    with system.watch_jobs(path('jobs')) as complete:
        def submit(connection, number):
            complete.wait(lambda rows: len(rows) > number - JOBS_AT_ONCE, 120 * PATIENCE, 'earlier Jobs are complete')
            _job(connection, number)
        in_parallel(system.connect, submit, range(count), clients=2)
        complete.wait(lambda rows: len(rows) == count, 120 * PATIENCE, 'all Jobs are complete')


def _copy_jobs(system):
    """Runs one Job, and gives the other Jobs and their pods its final status. Their pods are not bound to a node."""
    _run_jobs(system, 1)
    status = {resource: system.ask('GET', path(resource, team(0)))['items'][0]['status'] for resource in ('jobs', 'pods')}

    def copy(connection, number):
        job = _job(connection, number, managedBy='bench.example/copy')
        name, template = job['metadata']['name'], job['spec']['template']
        owner = {'apiVersion': 'batch/v1', 'kind': 'Job', 'name': name, 'uid': job['metadata']['uid'], 'controller': True}
        post(connection, 'pods', team(number), name, {**template['metadata'], 'ownerReferences': [owner]}, spec={**template['spec'], **system.nowhere})
        for resource, final in status.items():
            connection.raw('PATCH', path(resource, team(number), name) + '/status', {'status': final}, MERGE)
    in_parallel(system.connect, copy, range(1, JOBS))


def _deployments(system):
    """The first Deployment of each namespace has a pod."""
    def deploy(connection, number):
        spec = deployment_spec(f'app-{number}', int(number < NAMESPACES), os.environ.get('BENCH_POD_NODE'),
                               volumes=[{'name': 'settings', 'configMap': {'name': 'settings'}}])
        spec['template']['spec']['containers'][0]['volumeMounts'] = [{'name': 'settings', 'mountPath': '/etc/settings'}]
        post(connection, 'deployments', team(number), f'app-{number}', spec=spec)

    with system.watch_pods(path('pods'), '&labelSelector=app') as pods:
        in_parallel(system.connect, deploy, range(APPS))
        pods.wait(lambda rows: sum(pod.ready for pod in rows) == NAMESPACES, (120 + 2 * NAMESPACES) * PATIENCE, 'all pods are Ready')


def _watch(system, number, opened):
    """The first watcher of each kind watches all namespaces, as a controller does. Each of the others watches one."""
    url = path(WATCHED[number % len(WATCHED)], number >= len(WATCHED) and team(number))
    while True:
        try:
            with system.connect() as connection:
                version = connection.ask('GET', url + '?limit=1')['metadata']['resourceVersion']
                connection.socket.settimeout(None)
                connection.send('GET', f'{url}{WATCH}&resourceVersion={version}')
                opened.set()
                for _ in connection.lines():
                    pass
        except (OSError, ValueError, Rejected):
            pass
        print(f'# the watch of {url} was closed', flush=True)
        time.sleep(1)


def _watchers(system):
    for number in range(NAMESPACES):
        opened = threading.Event()
        threading.Thread(target=_watch, args=(system, number, opened), daemon=True).start()
        if not opened.wait(60 * PATIENCE):
            raise TimeoutError('a watch did not start')


def _is_complete(system):
    """Checks that the controllers have caught up, and that they kept the finished work of one namespace."""
    def items(*where):
        return system.ask('GET', path(*where))['items']

    last = team(JOBS - 1)
    return (sum(has_condition(one, 'Available') for one in items('deployments')) == APPS and len(items('endpointslices')) >= APPS and
            sum(has_condition(job, 'Complete') for job in items('jobs', last)) == -(-JOBS // NAMESPACES) ==
            sum(pod['status']['phase'] == 'Succeeded' for pod in items('pods', last)))


def create(system, remark):
    """The watchers stay until this process exits. Pods start before the Services exist, which is faster."""
    def each(work, count, **how):
        return lambda: in_parallel(system.connect, work, range(count), **how)

    steps = {f'{NAMESPACES} namespaces': each(_namespace, NAMESPACES),
             f'{JOBS} finished Jobs': lambda: _copy_jobs(system) if system.copies_jobs else _run_jobs(system, JOBS),
             f'{APPS} Deployments with {NAMESPACES} pods': lambda: _deployments(system),
             f'{APPS} Services, Ingresses and policies': each(lambda connection, n: expose(connection, team(n), f'app-{n}'), APPS),
             f'{SECRETS} Secrets': each(_secret, SECRETS, clients=2),
             f'{DEFINITIONS} definitions': each(_definition, DEFINITIONS, clients=1),
             'the controllers': lambda: until(lambda: _is_complete(system), 180 * PATIENCE, 'the state is complete', 3),
             f'{NAMESPACES} watchers': lambda: _watchers(system)}
    for title, step in steps.items():
        begun = time.time()
        step()
        remark(f'lived-in: {title} took {time.time() - begun:.0f} s')
