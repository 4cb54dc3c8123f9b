"""Docker Compose and Shoal, as seen from a workstation. A session holds the projects of one sequence: under a prefix of its
own in Docker, and in a namespace of its own in Shoal."""
import http.client
import json
import socket
import subprocess
import urllib.parse

import image

COMMAND_TIMEOUT_S = 400


def call(*command, stdin=b'', environment=None):
    result = subprocess.run(command, input=stdin, capture_output=True, env=environment, timeout=COMMAND_TIMEOUT_S)
    if result.returncode != 0:
        raise RuntimeError(f'{" ".join(map(str, command))}: {result.stderr.decode()}')
    return result.stdout


class Docker:
    name = 'docker'

    def __init__(self, compose, api_socket, address):
        self.program, self.api_socket, self.addresses = compose, api_socket, [address]
        self.api('POST', '/images/load', image.build())

    def api(self, method, path, body=b''):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        with socket.socket(socket.AF_UNIX) as client:
            client.connect(self.api_socket)
            connection = http.client.HTTPConnection('docker')
            connection.sock = client
            connection.request(method, path, body, {'Content-Type': 'application/json'})
            return connection.getresponse().read()

    def find(self, path, **filters):
        return json.loads(self.api('GET', f'{path}?all=1&filters={urllib.parse.quote(json.dumps(filters))}'))

    def open(self, session):
        session.prefix = f'{session.case}-'
        session.environment['DOCKER_HOST'] = f'unix://{self.api_socket}'
        if 'shared' in session.words:
            self.api('POST', '/networks/create', {'Name': f'{session.prefix}shared'})
        if 'ext' in session.words:
            self.api('POST', '/volumes/create', {'Name': f'{session.prefix}ext'})

    def command(self, session, project, words):
        """There is nothing to fetch, because Docker mounts the directory itself. With only -p, some commands would ignore the file."""
        words = [word for word in words if word != '--fetch']
        return None if words[0] == 'cp' else [self.program, '-p', session.prefix + project, '-f', 'compose.yaml', *words]

    def is_busy(self, session, probe_count):
        """A container counts as running from before its probe is found, and until Docker has applied its restart policy."""
        return probe_count != len(self.find('/containers/json', name=[session.prefix], status=['running', 'restarting']))

    def close(self, session):
        for container in self.find('/containers/json', name=[session.prefix]):
            self.api('DELETE', f'/containers/{container["Id"]}?force=1&v=1')
        for network in self.find('/networks', name=[session.prefix]):
            self.api('DELETE', f'/networks/{network["Id"]}')


class Shoal:
    name = 'shoal'

    def __init__(self, program, kubeconfig, addresses):
        self.program, self.kubeconfig, self.addresses = program, kubeconfig, addresses

    def administer(self, *words, stdin=b''):
        return call(self.program, '--kubeconfig', self.kubeconfig, *words, stdin=stdin)

    def open(self, session):
        """The user has the role `edit` in one namespace. All sessions use the same names, so one that crosses over is noticed."""
        labels = {'pod-security.kubernetes.io/enforce': 'privileged'} if 'host' in session.words else {}
        objects = [{'apiVersion': 'v1', 'kind': 'Namespace', 'metadata': {'name': session.case, 'labels': labels}}]
        if 'ext' in session.words:
            objects.append({'apiVersion': 'v1', 'kind': 'PersistentVolumeClaim', 'metadata': {'name': 'ext', 'namespace': session.case},
                            'spec': {'accessModes': ['ReadWriteOnce'], 'resources': {'requests': {'storage': '1Gi'}}}})
        self.administer('apply', '-f', '-', stdin=json.dumps({'apiVersion': 'v1', 'kind': 'List', 'items': objects}).encode())
        self.administer('access', 'create', session.case, '--role', 'edit', '--namespace', session.case)
        kubeconfig = session.directory / 'kubeconfig'
        kubeconfig.touch(0o600)
        kubeconfig.write_bytes(self.administer('kubeconfig', '--access', session.case))
        session.environment['KUBECONFIG'] = str(kubeconfig)

    def command(self, session, project, words):
        """The user confirms what a command that starts pods asks, for example that several replicas may write to one volume."""
        asks = ('up', 'start', 'restart')
        return [self.program, 'compose', '-p', project, *(part for word in words for part in ([word, '--yes'] if word in asks else [word]))]

    def is_busy(self, session, probe_count):
        return False

    def close(self, session):
        self.administer('delete', 'namespace', session.case, '--yes')
