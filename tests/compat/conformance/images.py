"""Builds the images that the conformance cases run, as Docker archives.

Usage: images.py SOURCE BIN DEBIAN_ROOT OUTPUT

The suite's source supplies the image names and its own programs. BusyBox stands in for httpd and nginx.
"""
import hashlib
import io
import json
import os
import re
import subprocess
import sys
import tarfile
from pathlib import Path, PurePosixPath

SEARCH_PATH = 'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
# The programs that cases run inside of agnhost, by their path in the image and in Debian.
TOOLS = {
    'bin/bash': 'bin/bash',
    'usr/bin/curl': 'usr/bin/curl',
    'usr/bin/dig': 'usr/bin/dig',
    'usr/bin/getent': 'usr/bin/getent',
    'usr/bin/ip': 'bin/ip',
    'usr/bin/nc': 'bin/nc.openbsd',
    'usr/bin/nslookup': 'usr/bin/nslookup',
    'usr/bin/ss': 'bin/ss',
    'usr/bin/wget': 'usr/bin/wget',  # That of Debian's BusyBox crashes on -T.
}


class Archive:
    """A tar archive in memory. Parent directories are added automatically."""

    def __init__(self):
        self.entries = {}

    def _add(self, path, kind, mode, data=b'', target=''):
        for parent in reversed(PurePosixPath(path).parents[:-1]):
            if str(parent) not in self.entries:
                self.directory(str(parent))
        info = tarfile.TarInfo(path)
        info.type, info.mode, info.size, info.linkname = kind, mode, len(data), target
        self.entries[path] = info, data
        return self

    def directory(self, path, mode=0o755):
        return self._add(path, tarfile.DIRTYPE, mode)

    def file(self, path, content, mode=0o644):
        """Adds a file. `content` is bytes, or the Path of a file to copy."""
        return self._add(path, tarfile.REGTYPE, mode, content.read_bytes() if isinstance(content, Path) else content)

    def link(self, path, target):
        return self._add(path, tarfile.SYMTYPE, 0o777, target=target)

    def pack(self):
        output = io.BytesIO()
        with tarfile.open(fileobj=output, mode='w') as tar:
            for info, data in self.entries.values():
                tar.addfile(info, io.BytesIO(data))
        return output.getvalue()


def image_names(source):
    """Returns the suite's image references by their Go identifier, such as BusyBox."""
    text = (source / 'test/utils/image/manifest.go').read_text()
    registries = {name.lower(): host for name, host in re.findall(r'(\w+Registry): +"(.+?)"', text)}
    configs = re.findall(r'configs\[(\w+)\] = Config\{(\w+), "(.+?)", "(.+?)"\}', text)
    return {key: f'{registries[registry.lower()]}/{name}:{tag}' for key, registry, name, tag in configs
            if registry.lower() in registries}


def busybox_layer():
    layer = Archive().directory('tmp', 0o1777).file('bin/busybox', Path('/bin/busybox'), 0o755)
    for path in 'dev', 'home', 'mnt', 'proc', 'root', 'sys', 'usr/local/bin', 'usr/sbin', 'var/log', 'var/run':
        layer.directory(path)
    for applet in subprocess.check_output(['/bin/busybox', '--list'], text=True).split():
        if applet != 'busybox':
            layer.link(f'bin/{applet}', 'busybox')
    layer.link('usr/bin/env', '/bin/busybox')
    layer.file('etc/passwd', b'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/home:/bin/false\n')
    return layer.file('etc/group', b'root:x:0:\nnogroup:x:65534:\n').pack()


def debian_programs(debian, programs):
    """Returns an archive of programs and their libraries. `programs` is like TOOLS."""
    triplet = subprocess.check_output(['gcc', '-print-multiarch'], text=True).strip()
    environment = {**os.environ, 'LD_LIBRARY_PATH': f'{debian}/lib/{triplet}:{debian}/usr/lib/{triplet}'}
    layer = Archive()
    for path, origin in programs.items():
        layer.file(path, debian / origin, 0o755)
        needs = subprocess.check_output(['ldd', debian / origin], text=True, env=environment)
        for name, library in re.findall(r'(\S+) => (/\S+)', needs):
            layer.file(f'lib/{triplet}/{Path(name).name}', Path(library), 0o755)
        for linker in re.findall(r'^\s*/(\S+)', needs, re.M):
            layer.file(linker, debian / 'lib' / triplet / Path(linker).name, 0o755)
    return layer


def tools_layer(debian):
    layer = debian_programs(debian, TOOLS)
    # The shell of BusyBox would prefer its own nc and nslookup.
    return layer.link('bin/sh', 'bash').file('etc/nsswitch.conf', b'hosts: files dns\n').pack()


def web_server(base, key, root, page):
    # The extra file gives each image its own digest.
    layer = Archive().file(f'{root}/index.html', page).file('etc/image', key.encode())
    return [base, layer.pack()], {'Cmd': ['sh', '-c', f'trap "exit 0" TERM; httpd -f -p 80 -h /{root} & wait']}


def describe_images(source, programs, debian):
    """Returns the layers and the configuration of each image, by its Go identifier."""
    base, tools = busybox_layer(), tools_layer(debian)
    agnhost = Archive().directory('uploads').file('agnhost', programs / 'agnhost', 0o755).link('agnhost-2', 'agnhost')
    for name in 'localhost.crt', 'localhost.key':
        agnhost.file(name, source / 'test/images/agnhost/porter' / name)
    agnhost = agnhost.pack()
    images = {
        'Agnhost': ([base, tools, agnhost], {'Entrypoint': ['/agnhost'], 'Cmd': ['pause']}),
        'APIServer': ([base, Archive().file('sample-apiserver', programs / 'sample-apiserver', 0o755).pack()],
                      {'Entrypoint': ['/sample-apiserver']}),
        'BusyBox': ([base], {'Cmd': ['sh']}),
        'Etcd': ([base, debian_programs(debian, {'usr/local/bin/etcd': 'usr/bin/etcd'}).pack()], {'Cmd': ['etcd']}),
        'JessieDnsutils': ([base, tools], {'Cmd': ['bash']}),
        'Nonewprivs': ([base, Archive().file('usr/local/bin/nnp', programs / 'nnp', 0o6755).pack()], {'Cmd': ['nnp']}),
        'NonRoot': ([base], {'User': '1234', 'Cmd': ['sh']}),
        'Pause': ([Archive().file('pause', programs / 'pause', 0o755).pack()], {'Entrypoint': ['/pause']}),
    }
    for key in 'Httpd', 'HttpdNew':
        images[key] = web_server(base, key, 'usr/local/apache2/htdocs', b'<html><body><h1>It works!</h1></body></html>\n')
    for key in 'Nginx', 'NginxNew':
        images[key] = web_server(base, key, 'usr/share/nginx/html', b'<h1>Welcome to nginx!</h1>\n')
    for key in 'Kitten', 'Nautilus':
        pages = Archive()
        for path in sorted((source / 'test/images' / key.lower() / 'html').iterdir()):
            pages.file(path.name, path)
        images[key] = [base, agnhost, pages.pack()], {'Entrypoint': ['/agnhost'], 'Cmd': ['test-webserver']}
    return images


def docker_archive(reference, layers, settings):
    digests = [hashlib.sha256(layer).hexdigest() for layer in layers]
    config = json.dumps({
        'architecture': subprocess.check_output(['dpkg', '--print-architecture'], text=True).strip(),
        'os': 'linux',
        'config': {'Env': [SEARCH_PATH], **settings},
        'rootfs': {'type': 'layers', 'diff_ids': [f'sha256:{digest}' for digest in digests]},
    }).encode()
    manifest = {'Config': hashlib.sha256(config).hexdigest() + '.json', 'RepoTags': [reference],
                'Layers': [f'{digest}/layer.tar' for digest in digests]}
    archive = Archive()
    for path, layer in zip(manifest['Layers'], layers):
        archive.file(path, layer)
    return archive.file(manifest['Config'], config).file('manifest.json', json.dumps([manifest]).encode()).pack()


def main():
    source, programs, debian, output = map(Path, sys.argv[1:])
    names = image_names(source)
    output.mkdir(parents=True)
    for key, (layers, settings) in describe_images(source, programs, debian).items():
        (output / f'{key.lower()}.tar').write_bytes(docker_archive(names[key], layers, settings))


if __name__ == '__main__':
    main()
