"""Runs cases on this machine and prints {CASE: {KEY: VALUE}} as JSON: observe.py shoal|kubelet [CASE...]."""
import json
import os
import re
import socket
import subprocess
import sys
import time
from pathlib import Path

from cases import CASES, HOST, LOG_QUERIES

TIMEOUT_S = 600
# A pod whose volumes cannot be set up stays pending, and its status does not say why under a kubelet.
STUCK = {'host-missing', 'host-wrong-type', 'host-missing-parent'}


def curl(*arguments):
    return subprocess.run(['curl', '-sfk', *arguments], stdout=subprocess.PIPE, check=False).stdout.decode()


class Shoal:
    suffix = ''

    def get(self, path):
        return curl('--unix-socket', '/run/shoal/shoal.sock', 'http://shoal/api/v1/namespaces/default/' + path)

    def create(self, manifest):
        command = ['shoal', 'apply', '-f', '-']
        return subprocess.run(command, input=json.dumps(manifest).encode(), capture_output=True, check=False).returncode == 0

    def pods(self):
        return self.get('pods')

    def log(self, name, query=''):
        return self.get(f'pods/{name}/log?container=main&{query}')


class Kubelet:
    suffix = '-' + socket.gethostname()  # Of static pods.

    def create(self, manifest):
        Path('/run/manifest').write_text(json.dumps(manifest))
        os.makedirs('/run/manifests', exist_ok=True)
        os.rename('/run/manifest', f'/run/manifests/{manifest["metadata"]["name"]}.json')
        return True

    def pods(self):
        return curl('https://127.0.0.1:10250/pods')

    def log(self, name, query=''):
        return curl(f'https://127.0.0.1:10250/containerLogs/default/{name}{self.suffix}/main?{query}')


def prepare_host():
    os.makedirs(HOST)
    Path(HOST, 'file').write_text('text\n')
    Path(HOST, 'link').symlink_to('file')
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f'{HOST}/socket')


def read_states(system):
    pods = json.loads(system.pods() or '{}').get('items') or []
    return {pod['metadata']['name'].removesuffix(system.suffix): status.get('state', {})
            for pod in pods for status in pod['status'].get('containerStatuses') or [{'name': 'main'}] if status['name'] == 'main'}


def is_settled(state):
    return 'terminated' in state or state.get('waiting', {}).get('reason', '').endswith('Error')


def await_states(system, names):
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        states = read_states(system)
        waiting = [name for name in names if name not in states or not (name in STUCK or is_settled(states[name]))]
        if not waiting:
            return states
        if time.monotonic() > deadline:
            sys.exit(f'these pods did not finish: {[(name, states.get(name)) for name in waiting]}')
        time.sleep(1)


def abbreviate(log):
    log = re.sub(r'\d{4}-\d\d-\d\dT[\d:.]+Z', 'TIME', log)
    return re.sub('x{9,}', lambda run: f'<{len(run[0])} x>', log)


def observe(system, name, state):
    end = state.get('terminated')
    if end is None or end.get('reason') == 'StartError':
        return {'outcome': 'does not start'}
    seen = {'outcome': f'{end["reason"]} {end["exitCode"]}', 'message': end.get('message', '')}
    if name.startswith('logs'):
        return seen | {f'query {query}': abbreviate(system.log(name, query)) for query in LOG_QUERIES}
    return seen | {key: value.strip() for key, _, value in (line.partition('=') for line in system.log(name).splitlines())}


def main(kind, *names):
    system = {'shoal': Shoal, 'kubelet': Kubelet}[kind]()
    names = names or list(CASES)
    prepare_host()
    created = [name for name in names
               if system.create({'apiVersion': 'v1', 'kind': 'Pod', 'metadata': {'name': name}, 'spec': CASES[name]})]
    states = await_states(system, created)
    json.dump({name: observe(system, name, states.get(name, {})) for name in names}, sys.stdout)


if __name__ == '__main__':
    main(*sys.argv[1:])
