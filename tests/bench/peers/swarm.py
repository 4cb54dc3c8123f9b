"""Docker Swarm, through the Engine API over plain HTTP. A Deployment maps to a replicated service, a Job to a replicated job,
a pod to a task and a ConfigMap to a config."""
import base64
import json
from urllib.parse import quote

import images
import rack
from client import Connection, PolledTable
from kube import Pod

ENDED = {'complete', 'shutdown', 'failed', 'rejected', 'remove', 'orphaned'}


def _tasks(**filters):
    return '/tasks?filters=' + quote(json.dumps({name.replace('_', '-'): [value] for name, value in filters.items()}))


def _app(task):
    return task['Spec']['ContainerSpec']['Labels']['app']


class Swarm(rack.System):
    roles = {**dict.fromkeys(rack.SERVERS, 'swarm_manager'), **dict.fromkeys(rack.WORKERS, 'swarm_worker')}
    objects_path, pods_path = '/configs', _tasks(desired_state='running')
    updates_objects = False  # The data of a config is immutable.

    def __init__(self):
        self.configs, self.hostnames, self.image_ids = {}, {}, {}
        self.batch = 0

    def prepare(self):
        for name in self.roles:
            rack.install(name, [*rack.DOCKER, 'docker'])
        return rack.version('dockerd', '--version')

    def connect(self, name=None):
        return Connection(rack.address(name or self.node), 2375)

    def open(self):
        for node in self.ask('GET', '/nodes'):
            if node.get('ManagerStatus', {}).get('Leader'):
                self.node = rack.name_of(node['ManagerStatus']['Addr'])
                return True
        return False

    def ready_nodes(self):
        self.hostnames |= (ready := {node['ID']: node['Description']['Hostname'] for node in self.ask('GET', '/nodes')
                                     if node['Status']['State'] == 'ready'})
        return set(ready.values())

    def _service(self, name, mode, command, version=1, **task):
        # With a name instead of an ID, each task would first try to pull the image.
        if version not in self.image_ids:
            with self.connect(self.workers[0]) as worker:
                self.image_ids[version] = worker.ask('GET', f'/images/{images.WEB % version}/json')['Id']
        return {'Name': name, 'Labels': {'batch': str(self.batch)}, 'Mode': mode, 'TaskTemplate': {
            'ContainerSpec': {'Image': self.image_ids[version], 'Command': command, 'Labels': {'app': name}},
            'Resources': {'Reservations': {'NanoCPUs': 10**7, 'MemoryBytes': 16 << 20}, 'Limits': {'MemoryBytes': 32 << 20}}, **task}}

    def _watch(self, digest):
        """Polls the tasks of the services that are created from now on. The API has no events for tasks."""
        self.batch += 1
        return PolledTable(self.connect, _tasks(label=f'batch={self.batch}'), digest)

    def watch_pods(self):
        def digest(tasks):
            return [Pod(task['ID'], _app(task), self.hostnames.get(task.get('NodeID')),
                        task['Status']['State'] == task['DesiredState'] == 'running', None)
                    for task in tasks if task['Status']['State'] not in ENDED]
        return self._watch(digest)

    def deploy(self, app, count, version=1, one_by_one=False, exists=False):
        # The default policy replaces one task at a time, and stops it first. This one matches a Deployment.
        spec = {**self._service(app, {'Replicated': {'Replicas': count}}, images.server_command(), version),
                'UpdateConfig': {'Parallelism': 1 if one_by_one else 5, 'Order': 'start-first'}}
        if exists:
            revision = self.ask('GET', f'/services/{app}')['Version']['Index']
            self.ask('POST', f'/services/{app}/update?version={revision}', spec)
        else:
            self.ask('POST', '/services/create', spec)

    def page_address(self, pod):
        return rack.container_address(pod.node, pod.key) + ':8080'

    def remove(self, app):
        self.ask('DELETE', f'/services/{app}')

    def watch_jobs(self):
        return self._watch(lambda tasks: {_app(task) for task in tasks if task['Status']['State'] == 'complete'})

    def submit_job(self, connection, name):
        connection.raw('POST', '/services/create', self._service(name, {'ReplicatedJob': {'MaxConcurrent': 1, 'TotalCompletions': 1}},
                                                                 ['/bin/busybox', 'true'], RestartPolicy={'Condition': 'on-failure'}))

    def remove_jobs(self, names):
        """Swarm keeps their tasks, which the filter of _watch hides."""
        for name in names:
            self.remove(name)

    def object_path(self, name):
        return '/configs/' + self.configs[name]  # A lookup by name is slower.

    def write_object(self, connection, name, value):
        self.configs[name] = connection.ask('POST', '/configs/create', {'Name': name, 'Data': base64.b64encode(value.encode()).decode()})['ID']
