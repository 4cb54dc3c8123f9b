"""Writes the benchmark's images as archives that Shoal, containerd and Docker can all load."""
import hashlib
import io
import json
import platform
import subprocess
import tarfile

WEB = 'bench.example/web:%d'
PAUSE_C = b'''
#include <signal.h>
#include <unistd.h>
static void leave(int number) { (void)number; _exit(0); }
int main(void) { signal(SIGTERM, leave); signal(SIGINT, leave); signal(SIGCHLD, SIG_IGN); for (;;) pause(); }
'''


def _tar(entries):
    """Archives a map from name to content. None means a directory."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode='w') as tar:
        for name, data in entries.items():
            info = tarfile.TarInfo(name)
            info.mode = 0o755
            info.type, info.size = (tarfile.DIRTYPE, 0) if data is None else (tarfile.REGTYPE, len(data))
            tar.addfile(info, io.BytesIO(data or b''))
    return out.getvalue()


def _archive(path, images):
    files, manifest = {}, []
    for name, layers, config in images:
        sums = [hashlib.sha256(layer).hexdigest() for layer in layers]
        body = json.dumps({'architecture': {'x86_64': 'amd64', 'aarch64': 'arm64'}[platform.machine()], 'os': 'linux', 'config': config,
                           'rootfs': {'type': 'layers', 'diff_ids': ['sha256:' + one for one in sums]}}).encode()
        files.update({one + '.tar': layer for one, layer in zip(sums, layers)})
        files[hashlib.sha256(body).hexdigest() + '.json'] = body
        manifest.append({'Config': hashlib.sha256(body).hexdigest() + '.json', 'RepoTags': [name], 'Layers': [one + '.tar' for one in sums]})
    path.write_bytes(_tar({**files, 'manifest.json': json.dumps(manifest).encode()}))


def write_web(path, busybox):
    """Writes two versions with different pages. `busybox` must be statically linked."""
    base = _tar({**dict.fromkeys(['bin', 'dev', 'etc', 'proc', 'sys', 'tmp']), 'bin/busybox': busybox.read_bytes()})
    _archive(path, [(WEB % version, [base, _tar({'www': None, 'www/index.html': b'version %d\n' % version})], {'Env': ['PATH=/bin']})
                    for version in (1, 2)])


def write_pause(path):
    program = path.with_suffix('')
    subprocess.run(['cc', '-Os', '-static', '-s', '-xc', '-o', program, '-'], input=PAUSE_C, check=True)
    _archive(path, [('bench.example/pause:1', [_tar({'pause': program.read_bytes()})], {'Entrypoint': ['/pause'], 'User': '65535:65535'})])


def server_command(busybox='/bin/busybox', port='8080', directory='/www', load_s=0):
    """Wraps httpd in a shell. As PID 1, it would ignore SIGTERM, and each stop would take the whole grace period."""
    load = f'{busybox} sleep {load_s} && ' if load_s else ''
    return [busybox, 'sh', '-c', f'trap "exit 0" TERM; {load}{busybox} httpd -f -p {port} -h {directory} & wait']
