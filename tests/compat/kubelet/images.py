"""Writes the images of the cases as one Docker archive: images.py FILE. They differ only in their configuration."""
import hashlib
import io
import json
import platform
import subprocess
import sys
import tarfile
from pathlib import Path

CONFIGS = {
    'plain': {},
    'pause': {'Entrypoint': ['/bin/sleep', '86400']},
    'full': {'User': 'app', 'WorkingDir': '/new/work', 'Env': ['PATH=/opt/bin:/bin', 'FROM_IMAGE=1', 'HOME='],
             'Entrypoint': ['/bin/probe', 'entrypoint'], 'Cmd': ['cmd', '$(FROM_IMAGE)']},
    'group': {'User': 'app:extra'},
    'number': {'User': '4321'},
    'unknown': {'User': 'absent'},
    'relative': {'WorkingDir': 'opt'},
    'cleared': {'Entrypoint': [''], 'Cmd': ['/bin/probe']},
    'volume': {'Volumes': {'/data': {}, '/new/volume': {}}},
    'realtime': {'StopSignal': 'SIGRTMAX-2'},
    'lowercase': {'StopSignal': 'alrm'},
}


def add(archive, name, data=b'', kind=tarfile.REGTYPE, mode=0o755, **more):
    entry = tarfile.TarInfo(name)
    entry.type, entry.mode, entry.size = kind, mode, len(data)
    for key, value in more.items():
        setattr(entry, key, value)
    archive.addfile(entry, io.BytesIO(data))


def build_layer():
    output = io.BytesIO()
    with tarfile.open(fileobj=output, mode='w') as layer:
        for name in 'bin', 'etc', 'opt', 'opt/bin', 'run', 'var':
            add(layer, name, kind=tarfile.DIRTYPE)
        add(layer, 'tmp', kind=tarfile.DIRTYPE, mode=0o1777)
        add(layer, 'data', kind=tarfile.DIRTYPE, mode=0o750, uid=1000, gid=1000)
        add(layer, 'data/seed', b'seed\n', mode=0o644)
        add(layer, 'bin/busybox', Path('/bin/busybox').read_bytes())
        for name in set(subprocess.check_output(['/bin/busybox', '--list'], text=True).split()) - {'busybox'}:
            add(layer, f'bin/{name}', kind=tarfile.SYMTYPE, linkname='busybox')
        add(layer, 'bin/probe', Path(__file__).with_name('probe.sh').read_bytes())
        add(layer, 'opt/bin/tool', b'#!/bin/sh\necho tool=found\n')
        add(layer, 'opt/bin/true', b'not executable', mode=0o644)
        add(layer, 'opt/bin/bare', b'echo bare=ran\n')
        add(layer, 'var/run', kind=tarfile.SYMTYPE, linkname='/run')
        add(layer, 'etc/dangling', kind=tarfile.SYMTYPE, linkname='../absent/file')
        add(layer, 'etc/passwd', b'root:x:0:0::/root:/bin/sh\napp:x:1000:1001::/home/app:/bin/sh\n', mode=0o644)
        add(layer, 'etc/group', b'root:x:0:\nwheel:x:10:root\napp:x:1001:\nextra:x:50:app\nmore:x:51:app\n', mode=0o644)
    return output.getvalue()


def main(path):
    layer = build_layer()
    manifest = []
    with tarfile.open(path, 'w') as archive:
        add(archive, 'layer.tar', layer)
        for name, config in CONFIGS.items():
            text = json.dumps({
                'architecture': {'x86_64': 'amd64', 'aarch64': 'arm64'}[platform.machine()], 'os': 'linux', 'config': config,
                'rootfs': {'type': 'layers', 'diff_ids': ['sha256:' + hashlib.sha256(layer).hexdigest()]}}).encode()
            file = hashlib.sha256(text).hexdigest() + '.json'
            add(archive, file, text)
            manifest.append({'Config': file, 'RepoTags': [f'shoal.example/{name}:1'], 'Layers': ['layer.tar']})
        add(archive, 'manifest.json', json.dumps(manifest).encode())


if __name__ == '__main__':
    main(sys.argv[1])
