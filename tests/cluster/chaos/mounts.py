"""Mounts whose server does not respond. These are faults like those of faults.py. FUSE stands in for NFS."""
import contextlib
import json
import os
import pathlib
import subprocess

import faults
import journal
from cluster import RECOVERY_S, SHARED
from node import RUN_DIRECTORY

CONNECTIONS = RUN_DIRECTORY / 'fuse'


@contextlib.contextmanager
def _hung(node, path):
    """Yields a function that returns true while a process waits for the mount. A reboot also ends the hang."""
    if not CONNECTIONS.exists():
        subprocess.run(['mount', '--mkdir', '-t', 'fusectl', 'fusectl', CONNECTIONS], check=True)
    faults.mark([node], f'{path} hangs')
    fd = os.open('/dev/fuse', os.O_RDWR)
    node.configure('mount', '--mkdir', '--internal-only', '--no-canonicalize', '-t', 'fuse', '-o',
                   f'fd={fd},rootmode=40000,user_id=0,group_id=0,allow_other', 'nas', path, pass_fds=[fd])
    mounts = map(str.split, pathlib.Path(f'/proc/{node.init_pid()}/mountinfo').read_text().splitlines())
    minor = next(fields[2].split(':')[1] for fields in mounts if fields[4] == path)
    yield lambda: int((CONNECTIONS / minor / 'waiting').read_text()) > 1  # One request is the kernel's FUSE_INIT.
    node.run('umount', '--lazy', '--internal-only', '--no-canonicalize', path)
    os.close(fd)
    faults.mark([node], None)


def _apply_pod(node, name, path):
    """Runs a pod on the node that creates the file `name` in a host directory. It is a DaemonSet, which no drain waits for."""
    container = {'name': 'main', 'image': 'shoal.example/postgres:15', 'volumeMounts': [{'name': 'host', 'mountPath': '/host'}],
                 'command': ['sh', '-c', f': >/host/{name}; exec busybox sleep 1d'], 'securityContext': {'runAsUser': 0}}
    pod = {'nodeSelector': {'kubernetes.io/hostname': node.name}, 'terminationGracePeriodSeconds': 1, 'containers': [container],
           'volumes': [{'name': 'host', 'hostPath': {'path': str(path), 'type': 'DirectoryOrCreate'}}]}
    spec = {'selector': {'matchLabels': {'app': name}}, 'template': {'metadata': {'labels': {'app': name}}, 'spec': pod}}
    manifest = SHARED / f'{name}.json'
    manifest.write_text(json.dumps({'apiVersion': 'apps/v1', 'kind': 'DaemonSet', 'metadata': {'name': name}, 'spec': spec}))
    node.shoal('apply', '-f', manifest, timeout_s=20)


def hung_mount(cluster, random, node=None):
    """A new pod waits for a hung mount. Its node must still start other pods, and restart a killed database."""
    node = node or cluster.pick(random, faults.intact(cluster))
    blocked, bystander = (f'{role}-{random.getrandbits(16):04x}' for role in ('blocked', 'bystander'))
    with _hung(node, '/nas') as is_awaited:
        _apply_pod(node, blocked, '/nas/media')
        if not cluster.faults:
            journal.expect(f'a pod uses the mount on {node}', is_awaited, RECOVERY_S)
            _apply_pod(node, bystander, SHARED)
            starts_count = len(cluster.client.first_acknowledged_at)
            if node is cluster.client.node:
                cluster.client.kill_server()
                starts_count += 1
            journal.expect(f'another pod starts on {node} beside a hung mount', (SHARED / bystander).exists, RECOVERY_S)
            journal.expect('the killed database restarts beside a hung mount',
                           lambda: len(cluster.client.first_acknowledged_at) >= starts_count, RECOVERY_S)
        yield
    cluster.chores.append((('delete', 'daemonset', blocked, bystander, '--ignore-not-found', '--wait=false'), None))


def hung_database_mount(cluster, random):
    """The database's pod is replaced while one of its own host directories hangs."""
    with _hung(cluster.client.node, '/archive') as is_awaited:
        cluster.must('delete', 'pods', '-l', 'app=db', '--wait=false')
        journal.expect('the new pod uses the mount', is_awaited, RECOVERY_S)
        yield
