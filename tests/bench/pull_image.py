"""pull_image.py DIRECTORY MEGABYTES: writes an OCI layout that is shaped like a model server's image.

Its gzip layers unpack to MEGABYTES in total: 10% small files, 40% large libraries, and 50% weights in one file. The
files are copies of the host's, and the weights are random 16-bit floats, which compress to about 80%.
"""
import gzip
import hashlib
import io
import itertools
import json
import pathlib
import platform
import random
import sys
import tarfile

OCI = 'application/vnd.oci.image.'
SMALL_BYTES = 64 << 10


class Hashing:
    def __init__(self, out):
        self.out, self.sum = out, hashlib.sha256()

    def write(self, data):
        self.sum.update(data)
        return self.out.write(data)


class Weights:
    """An endless file of bfloat16 values: random signs and mantissas, and few distinct exponents."""
    EXPONENTS = bytes(byte & 0x80 | 0x3b + (byte & 0x7f) // 43 for byte in range(256))

    def __init__(self):
        self.random = random.Random(1)

    def read(self, size):
        data = bytearray(self.random.randbytes(size))
        data[1::2] = data[1::2].translate(self.EXPONENTS)
        return data


def host_files(size, is_wanted):
    """Yields (name, size, contents) for files of the host, repeating them until they add up to `size`."""
    paths = (path for path in pathlib.Path('/usr/lib').rglob('*') if path.is_file() and not path.is_symlink() and is_wanted(path))
    for number, path in enumerate(itertools.cycle(paths)):
        data = path.read_bytes()[:size]
        yield f'{number // 100}/{number}', len(data), io.BytesIO(data)
        size -= len(data)
        if size == 0:
            return


def write_layer(blobs, directory, files):
    """Returns the layer's descriptor and its diff ID."""
    with open(blobs / 'new', 'wb') as out:
        packed = Hashing(out)
        with gzip.GzipFile(fileobj=packed, mode='wb', compresslevel=3, mtime=0) as compressor:
            plain = Hashing(compressor)
            with tarfile.open(fileobj=plain, mode='w|') as tar:
                for name, size, contents in files:
                    info = tarfile.TarInfo(f'{directory}/{name}')
                    info.size = size
                    tar.addfile(info, contents)
    size = (blobs / 'new').rename(blobs / packed.sum.hexdigest()).stat().st_size
    return {'mediaType': OCI + 'layer.v1.tar+gzip', 'digest': 'sha256:' + packed.sum.hexdigest(), 'size': size}, 'sha256:' + plain.sum.hexdigest()


def write_document(blobs, kind, document):
    text = json.dumps(document).encode()
    (blobs / hashlib.sha256(text).hexdigest()).write_bytes(text)
    return {'mediaType': OCI + kind + '.v1+json', 'digest': 'sha256:' + hashlib.sha256(text).hexdigest(), 'size': len(text)}


def main(root, size):
    blobs = root / 'blobs/sha256'
    blobs.mkdir(parents=True, exist_ok=True)
    layers, diff_ids = zip(
        write_layer(blobs, 'base', host_files(size // 10, lambda path: path.stat().st_size < SMALL_BYTES)),
        write_layer(blobs, 'lib', host_files(size * 4 // 10, lambda path: path.stat().st_size >= SMALL_BYTES and '.so' in path.name)),
        write_layer(blobs, 'model', [('weights', size // 2, Weights())]))
    config = write_document(blobs, 'config', {'architecture': {'x86_64': 'amd64', 'aarch64': 'arm64'}[platform.machine()], 'os': 'linux',
                                              'config': {}, 'rootfs': {'type': 'layers', 'diff_ids': diff_ids}})
    manifest = write_document(blobs, 'manifest', {'schemaVersion': 2, 'mediaType': OCI + 'manifest.v1+json', 'config': config, 'layers': layers})
    (root / 'oci-layout').write_text('{"imageLayoutVersion": "1.0.0"}')
    manifest['annotations'] = {'org.opencontainers.image.ref.name': '1'}
    (root / 'index.json').write_text(json.dumps({'schemaVersion': 2, 'manifests': [manifest]}))


main(pathlib.Path(sys.argv[1]), int(sys.argv[2]) * 1000000)
