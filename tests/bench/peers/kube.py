"""Shoal and Kubernetes. They receive identical requests and differ only in how they start."""
import os
import re
import secrets
import subprocess
from collections import namedtuple

import images
import rack
from client import Connection, Table, until

Pod = namedtuple('Pod', 'key app node ready address')
CORE = '/api/v1/namespaces/default'
DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments'
JOBS = '/apis/batch/v1/namespaces/default/jobs'
PATHS = {'Deployment': DEPLOYMENTS, 'StatefulSet': '/apis/apps/v1/namespaces/default/statefulsets', 'Job': JOBS}
WITH_PODS = {'apiVersion': 'v1', 'kind': 'DeleteOptions', 'propagationPolicy': 'Background'}
WATCH = '?watch=1&timeoutSeconds=3600'
MERGE = 'application/merge-patch+json'
QPS = os.environ.get('KUBE_QPS', '10000')


def has_condition(thing, condition):
    return any(one['type'] == condition and one['status'] == 'True' for one in thing.get('status', {}).get('conditions') or [])


def _resume(event):
    return '&resourceVersion=' + event['object']['metadata']['resourceVersion']


def pod_spec(command, version=1, cpu='10m', **more):
    return {'containers': [{'name': 'main', 'image': images.WEB % version, 'imagePullPolicy': 'IfNotPresent', 'command': command,
                            'resources': {'requests': {'cpu': cpu, 'memory': '16Mi'}, 'limits': {'memory': '32Mi'}}}], **more}


class KubeApi(rack.System):
    copies_jobs = False
    objects_path = CORE + '/configmaps'
    pods_path = CORE + '/pods'

    def connect(self, name=None):
        return Connection(rack.address(name or self.node), 6443, self.token)

    def ready_nodes(self):
        nodes = self.ask('GET', '/api/v1/nodes')['items']
        return {node['metadata']['name'] for node in nodes if has_condition(node, 'Ready') and not node.get('spec', {}).get('taints')}

    def watch_pods(self, path=pods_path, query=''):
        def digest(event):
            pod = event['object']
            meta, status = pod['metadata'], pod.get('status', {})
            ready = has_condition(pod, 'Ready') and not meta.get('deletionTimestamp')
            yield meta['uid'], None if event['type'] == 'DELETED' else Pod(
                (meta['uid'], pod['spec']['containers'][0]['image']), meta.get('labels', {}).get('app'), pod['spec'].get('nodeName'),
                ready, f'{status.get("podIP")}:8080')
        return Table(self.connect, path + WATCH + query, digest, _resume)

    def deploy(self, app, count, version=1, one_by_one=False, exists=False):
        spec = {'replicas': count, 'selector': {'matchLabels': {'app': app}},
                'template': {'metadata': {'labels': {'app': app}}, 'spec': pod_spec(images.server_command(), version)}}
        if one_by_one:
            spec['strategy'] = {'type': 'RollingUpdate', 'rollingUpdate': {'maxSurge': 1, 'maxUnavailable': 0}}
        body = {'apiVersion': 'apps/v1', 'kind': 'Deployment', 'metadata': {'name': app}, 'spec': spec}
        if exists:
            self.ask('PATCH', f'{DEPLOYMENTS}/{app}', {'spec': spec}, MERGE)
        else:
            self.ask('POST', DEPLOYMENTS, body)

    @staticmethod
    def page_address(pod):
        return pod.address

    def serve(self, app, kind, count, command):
        """Creates a workload and its Service. Returns a function that lists the addresses for a client."""
        labels, spec = {'app': app}, pod_spec(command)
        spec['containers'][0]['readinessProbe'] = {'tcpSocket': {'port': 8080}, 'periodSeconds': 1}
        service = self.ask('POST', CORE + '/services', {'apiVersion': 'v1', 'kind': 'Service', 'metadata': {'name': app},
                                                        'spec': {'selector': labels, 'ports': [{'port': 8080}]}})
        # Shoal would move pods off the crowded node before it is disturbed.
        metadata = {'name': app, 'annotations': {'shoal.dev/rebalance': 'never'}}
        self.ask('POST', PATHS[kind], {'apiVersion': 'apps/v1', 'kind': kind, 'metadata': metadata, 'spec': {
            'replicas': count, 'selector': {'matchLabels': labels}, 'template': {'metadata': {'labels': labels}, 'spec': spec}}})
        return lambda: [(service['spec']['clusterIP'], 8080)]

    def compute(self, app, command):
        self.ask('POST', JOBS, {'apiVersion': 'batch/v1', 'kind': 'Job', 'metadata': {'name': app}, 'spec': {
            'template': {'metadata': {'labels': {'app': app}}, 'spec': pod_spec(command, restartPolicy='Never')}}})

    def cordon(self, name, cordoned):
        self.ask('PATCH', '/api/v1/nodes/' + name, {'spec': {'unschedulable': cordoned}}, MERGE)

    def remove(self, app, kind='Deployment'):
        self.ask('DELETE', f'{PATHS[kind]}/{app}', WITH_PODS)

    def watch_jobs(self, path=JOBS):
        """The rows are the names of the completed Jobs."""
        def digest(event):
            name = event['object']['metadata']['name']
            yield name, name if event['type'] != 'DELETED' and has_condition(event['object'], 'Complete') else None
        return Table(self.connect, path + WATCH, digest, _resume)

    def submit_job(self, connection, name):
        connection.raw('POST', JOBS, {'apiVersion': 'batch/v1', 'kind': 'Job', 'metadata': {'name': name}, 'spec': {
            'template': {'spec': pod_spec(['/bin/busybox', 'true'], restartPolicy='Never')}}})

    def remove_jobs(self, _names):
        self.ask('DELETE', JOBS, WITH_PODS)
        until(lambda: not self.ask('GET', self.pods_path + '?limit=1')['items'], 120 * rack.PATIENCE, 'the pods of the Jobs are gone', 0.5)

    def object_path(self, name):
        return f'{self.objects_path}/{name}'

    def write_object(self, connection, name, value, revision=None):
        """Creates the object, or replaces the given revision. Returns the new revision."""
        body = {'apiVersion': 'v1', 'kind': 'ConfigMap', 'metadata': {'name': name}, 'data': {'value': value}}
        if revision:
            body['metadata']['resourceVersion'] = revision
        response = connection.ask('PUT', self.object_path(name), body) if revision else connection.ask('POST', self.objects_path, body)
        return response['metadata']['resourceVersion']

    def watch_object(self, connection, name, _revision):
        """Yields None once the watch is established, and then each value."""
        connection.send('GET', f'{self.objects_path}{WATCH}&fieldSelector=metadata.name%3D{name}')
        events = connection.lines()
        next(events)
        yield None
        for event in events:
            yield event['object']['data']['value']

    def make_waiting_pod(self, connection, name):
        connection.raw('POST', self.pods_path, {'apiVersion': 'v1', 'kind': 'Pod', 'metadata': {'name': name},
                                                'spec': pod_spec(images.server_command(), **self.nowhere)})

    @staticmethod
    def items(response):
        return response['items']


class Shoal(KubeApi):
    node, other_node = 'm2', 'm3'
    agent = 'shoal', 'agent'
    nowhere = {'nodeSelector': {'bench.example/nowhere': 'yes'}}

    def __init__(self):
        self.workers = rack.WORKERS + ['m1'] * (os.environ.get('SHOAL_MEMBERS') == '4')
        self.roles = dict.fromkeys(self.workers, 'shoal_member')

    def prepare(self):
        for name in self.workers:
            rack.install(name, ['shoal'])
        return f'{rack.version("shoal", "version")}, {len(self.workers)} members {os.environ.get("SHOAL_AGENT_FLAGS", "")}'

    def open(self):
        self.token = re.search(r'token"?: *"?([^\s"]+)', (rack.SHARED / 'kubeconfig').read_text())[1]
        return True


class MajorityConnection(Connection):
    def send(self, method, path, *rest):
        super().send(method, path if method == 'GET' else path + '?ack=majority', *rest)


class ShoalMajority(Shoal):
    """Acknowledges each write once it is on two disks, as the other systems do with three servers."""

    def connect(self, name=None):
        return MajorityConnection(rack.address(name or self.node), 6443, self.token)


class Kubernetes(KubeApi):
    agent = 'kubelet', '--config'
    roles = {**dict.fromkeys(rack.SERVERS, 'kubernetes_server'), **dict.fromkeys(rack.WORKERS, 'kubernetes_worker')}
    # Otherwise, the scheduler would spend minutes marking each pod as unschedulable.
    nowhere = {'schedulerName': 'nobody'}
    # It would need more than an hour to run the Jobs of the lived-in state.
    copies_jobs = True

    def prepare(self):
        for name in rack.SERVERS:
            rack.install(name, ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler'])
        for name in self.workers:
            rack.install(name, ['kubelet', 'kube-proxy', 'containerd', 'containerd-shim-runc-v2', 'ctr', 'runc', 'bridge', 'host-local', 'loopback'])
        images.write_pause(rack.SHARED / 'pause.tar')
        for words in ('req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=kubernetes -keyout server.key -out server.crt '
                      '-addext subjectAltName=DNS:kubernetes,IP:10.96.0.1', 'genrsa -out accounts.key 2048'):
            subprocess.run(['openssl', *words.split()], cwd=rack.SHARED, check=True, capture_output=True)
        users = {'admin': ('admin', 'system:masters'), 'controller-manager': ('system:kube-controller-manager', 'bench'),
                 'scheduler': ('system:kube-scheduler', 'bench'), 'proxy': ('system:kube-proxy', 'bench'),
                 **{name: ('system:node:' + name, 'system:nodes') for name in self.workers}}
        tokens = {file: secrets.token_hex(16) for file in users}
        (rack.SHARED / 'tokens.csv').write_text(''.join(f'{tokens[file]},{user},{user},{group}\n' for file, (user, group) in users.items()))
        for file, token in tokens.items():
            (rack.SHARED / f'{file}.conf').write_text(
                f'apiVersion: v1\nkind: Config\ncurrent-context: c\ncontexts: [{{name: c, context: {{cluster: c, user: u}}}}]\n'
                f'clusters: [{{name: c, cluster: {{server: "https://kubernetes:6443", certificate-authority: server.crt}}}}]\n'
                f'users: [{{name: u, user: {{token: "{token}"}}}}]\n')
        self.token = tokens['admin']
        return '; '.join([rack.version(program, '--version') for program in ('kubelet', 'etcd', 'containerd', 'runc')] +
                         ['client rate limits: ' + (QPS or 'the defaults')])

    def open(self):
        for name in rack.SERVERS:
            with Connection(rack.address(name), 2381) as etcd:
                if b'\netcd_server_is_leader 1' in etcd.raw('GET', '/metrics'):
                    self.node = name
        # Pods cannot be created until this service account exists.
        return self.ask('GET', CORE + '/serviceaccounts/default')
