"""Builds the only image: the host's static BusyBox, probe.sh, and a file with which a volume at /data is seeded."""
import hashlib
import io
import json
import platform
import shutil
import tarfile
from pathlib import Path

NAME = 'shoal.example/probe:1'
APPLETS = 'chmod httpd id mkdir mkfifo rm sh sleep test'.split()


def archive(entries):
    """Returns a tar file. An entry is (PATH, MODE, CONTENTS): bytes for a file, a string for a link, or None for a directory."""
    result = io.BytesIO()
    with tarfile.open(fileobj=result, mode='w') as tar:
        for path, mode, contents in entries:
            info = tarfile.TarInfo(path)
            info.mode = mode
            if contents is None:
                info.type = tarfile.DIRTYPE
            elif isinstance(contents, str):
                info.type, info.linkname = tarfile.SYMTYPE, contents
            else:
                info.size = len(contents)
            tar.addfile(info, io.BytesIO(contents) if info.size else None)
    return result.getvalue()


def build():
    """Returns the image in the format of `docker save`."""
    layer = archive([
        *((path, 0o755, None) for path in ('bin', 'data', 'etc')), ('tmp', 0o1777, None),
        ('bin/busybox', 0o755, Path(shutil.which('busybox')).read_bytes()),
        *((f'bin/{applet}', 0o777, 'busybox') for applet in APPLETS),
        ('bin/probe', 0o755, (Path(__file__).parent / 'probe.sh').read_bytes()),
        ('data/seed', 0o644, b'image\n'),
        ('etc/passwd', 0o644, b'root:x:0:0::/:/bin/sh\nwww:x:33:34::/tmp:/bin/sh\n'),
        ('etc/group', 0o644, b'root:x:0:\nwww:x:34:\n')])
    config = {'architecture': {'x86_64': 'amd64', 'aarch64': 'arm64'}[platform.machine()], 'os': 'linux', 'history': [{}],
              'config': {'Env': ['PATH=/bin'], 'Cmd': ['probe']},
              'rootfs': {'type': 'layers', 'diff_ids': [f'sha256:{hashlib.sha256(layer).hexdigest()}']}}
    manifest = [{'Config': 'config.json', 'RepoTags': [NAME], 'Layers': ['layer.tar']}]
    return archive([('manifest.json', 0o644, json.dumps(manifest).encode()), ('config.json', 0o644, json.dumps(config).encode()),
                    ('layer.tar', 0o644, layer)])
