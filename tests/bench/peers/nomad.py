"""Nomad, with its defaults of plain HTTP and no ACLs. A Deployment maps to a service job, a Job to a batch job,
a pod to an allocation and a ConfigMap to a variable."""
import json
import os

import images
import rack
from client import Connection, Table
from kube import Pod

DRIVER = os.environ.get('NOMAD_DRIVER', 'docker')
BUSYBOX = '/var/lib/shoal/bin/busybox' if DRIVER == 'raw_exec' else '/bin/busybox'
SPREAD = [{'Attribute': '${node.unique.id}', 'Weight': 100}]


def _job(name, kind, count, command, version=1, **group):
    config = {'command': command[0], 'args': command[1:]}
    if DRIVER == 'docker':
        config['image'] = images.WEB % version
    task = {'Name': 'main', 'Driver': DRIVER, 'Config': config, 'Env': {'VERSION': str(version)}, 'Resources': {'CPU': 20, 'MemoryMB': 32},
            # By default, each allocation reserves 300 MB of disk, which would limit how many fit on the host.
            'LogConfig': {'MaxFiles': 2, 'MaxFileSizeMB': 1}}
    return {'Job': {'ID': name, 'Name': name, 'Type': kind, 'TaskGroups': [
        {'Name': 'main', 'Count': count, 'Tasks': [task], 'EphemeralDisk': {'SizeMB': 10}, **group}]}}


def _allocations(event):
    return (one['Payload']['Allocation'] for one in event.get('Events') or [])


def _resume(event):
    return 'Index' in event and f'&index={event["Index"]}'


class Nomad(rack.System):
    agent = 'nomad', 'agent'
    roles = {**dict.fromkeys(rack.SERVERS, 'nomad_server'), **dict.fromkeys(rack.WORKERS, 'nomad_worker')}
    objects_path, pods_path = '/v1/vars', '/v1/allocations?filter=ClientStatus%3D%3D%22running%22'
    lists_are_complete = False  # No parameter adds the values of variables, or the specifications of allocations.

    def prepare(self):
        docker = rack.DOCKER if DRIVER == 'docker' else []
        for name in rack.SERVERS:
            rack.install(name, ['nomad'])
        for name in self.workers:
            rack.install(name, ['nomad', 'busybox', *docker])
        return f'{rack.version("nomad", "version")}, driver {DRIVER}' + ('; ' + rack.version('dockerd', '--version') if docker else '')

    def connect(self, name=None):
        return Connection(rack.address(name or self.node), 4646)

    def open(self):
        if leader := self.ask('GET', '/v1/status/leader'):
            self.node = rack.name_of(leader)
        return leader

    def ready_nodes(self):
        return {node['Name'] for node in self.ask('GET', '/v1/nodes')
                if node['Status'] == 'ready' and (node['Drivers'] or {}).get(DRIVER, {}).get('Healthy')}

    def watch_pods(self):
        def digest(event):
            for one in _allocations(event):
                ports = ((one.get('AllocatedResources') or {}).get('Shared') or {}).get('Ports') or [{}]
                yield one['ID'], None if one['ClientStatus'] in ('complete', 'failed', 'lost') else Pod(
                    one['ID'], one['JobID'], one['NodeName'], one['ClientStatus'] == 'running' and one['DesiredStatus'] == 'run',
                    f'{ports[0].get("HostIP")}:{ports[0].get("Value")}')
        return Table(self.connect, '/v1/event/stream?topic=Allocation', digest, _resume)

    def deploy(self, app, count, version=1, one_by_one=False, exists=False):
        # The default policy waits 10 s for each allocation, which would only measure a timer. This one matches a Deployment,
        # except that Nomad stops the old allocation before it starts the new one. The other systems spread by default.
        update = {'MaxParallel': 1 if one_by_one else 5, 'MinHealthyTime': 0, 'HealthCheck': 'task_states'}
        if DRIVER == 'docker':
            command, more = images.server_command(), {}
        else:
            command = images.server_command(BUSYBOX, '${NOMAD_PORT_http}', '${NOMAD_TASK_DIR}')
            command[-1] = 'echo version $VERSION >${NOMAD_TASK_DIR}/index.html; ' + command[-1]
            more = {'Networks': [{'DynamicPorts': [{'Label': 'http'}]}]}
        self.ask('POST', '/v1/jobs', _job(app, 'service', count, command, version, Update=update, Spreads=SPREAD, **more))

    def page_address(self, pod):
        """Like a pod, a Docker container has its own address and no host port."""
        return rack.container_address(pod.node, pod.key) + ':8080' if DRIVER == 'docker' else pod.address

    def serve(self, app, _kind, count, command):
        """Nomad has no virtual addresses, so the client uses its service discovery. This needs the Docker driver."""
        job = _job(app, 'service', count, command, Spreads=SPREAD, Networks=[{'DynamicPorts': [{'Label': 'http', 'To': 8080}]}],
                   Services=[{'Name': app, 'Provider': 'nomad', 'PortLabel': 'http'}])
        job['Job']['TaskGroups'][0]['Tasks'][0]['Config']['ports'] = ['http']
        self.ask('POST', '/v1/jobs', job)
        return lambda: [(one['Address'], one['Port']) for one in self.ask('GET', '/v1/service/' + app)]

    def compute(self, app, command):
        self.ask('POST', '/v1/jobs', _job(app, 'batch', 1, command))

    def cordon(self, name, cordoned):
        node = next(node['ID'] for node in self.ask('GET', '/v1/nodes') if node['Name'] == name)
        self.ask('POST', f'/v1/node/{node}/eligibility', {'Eligibility': 'ineligible' if cordoned else 'eligible'})

    def remove(self, app, _kind=None):
        self.ask('DELETE', f'/v1/job/{app}')  # A purge would remove the allocations without an event.

    def watch_jobs(self):
        def digest(event):
            return ((one['JobID'], one['JobID']) for one in _allocations(event) if one['ClientStatus'] == 'complete')
        return Table(self.connect, '/v1/event/stream?topic=Allocation', digest, _resume)

    def submit_job(self, connection, name):
        connection.raw('POST', '/v1/jobs', _job(name, 'batch', 1, [BUSYBOX, 'true'], Spreads=SPREAD))

    def remove_jobs(self, names):
        with self.connect() as connection:
            for name in names:
                connection.raw('DELETE', f'/v1/job/{name}?purge=true')

    def object_path(self, name):
        return '/v1/var/' + name

    def write_object(self, connection, name, value, revision=None):
        return connection.ask('PUT', f'/v1/var/{name}?cas={revision or 0}', {'Path': name, 'Items': {'value': value}})['ModifyIndex']

    def watch_object(self, connection, name, revision):
        """Uses blocking queries, and sends the next query before it yields a value."""
        value = None
        while True:
            connection.send('GET', f'/v1/var/{name}?index={revision}')
            yield value
            response = json.loads(connection.receive())
            value, revision = response['Items']['value'], response['ModifyIndex']
