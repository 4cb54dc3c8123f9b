"""A registry with honest and hostile repositories, for tests/release/tenants: tenant_registry.py PORT

The images have no programs, and serve as image volumes. Only `private` needs a password. Prints each blob that it sends."""

import base64
import gzip
import hashlib
import http.server
import io
import json
import platform
import sys
import tarfile
import time

PREFIX = "application/vnd.oci.image."
LOGIN = "Basic " + base64.b64encode(b"bank:secret").decode()


def digest(data):
    return "sha256:" + hashlib.sha256(data).hexdigest()


def tar_of(word):
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as archive:
        info = tarfile.TarInfo("word")
        info.size = len(word)
        archive.addfile(info, io.BytesIO(word))
    return data.getvalue()


def packed(tar):
    return gzip.compress(tar, mtime=0)


def config_of(tar, label):
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
    return json.dumps({"os": "linux", "architecture": architecture, "config": {"Labels": {"label": label}},
                       "rootfs": {"type": "layers", "diff_ids": [digest(tar)]}}).encode()


def repository(config, layer, withheld=None):
    """Returns the manifest, and the blobs that the repository really has."""
    manifest = {"schemaVersion": 2, "mediaType": PREFIX + "manifest.v1+json",
                "config": {"mediaType": PREFIX + "config.v1+json", "digest": digest(config), "size": len(config)},
                "layers": [{"mediaType": PREFIX + "layer.v1.tar+gzip", "digest": digest(layer), "size": len(layer)}]}
    return json.dumps(manifest).encode(), {digest(blob): bytes(len(blob)) if blob == withheld else blob for blob in (config, layer)}


SECRET, PUBLIC, OWN = tar_of(b"secret"), tar_of(b"public"), tar_of(b"own")
PRIVATE_CONFIG = config_of(SECRET, "private")
REPOSITORIES = {
    "private": repository(PRIVATE_CONFIG, packed(SECRET)),
    "public": repository(config_of(PUBLIC, "public"), packed(PUBLIC)),
    "derived": repository(config_of(PUBLIC, "derived"), packed(PUBLIC)),
    "by-blob": repository(config_of(SECRET, "a"), packed(SECRET), packed(SECRET)),
    "by-diff-id": repository(config_of(SECRET, "b"), packed(OWN)),
    "by-id": repository(PRIVATE_CONFIG, packed(SECRET), PRIVATE_CONFIG),
    "beside-public": repository(config_of(PUBLIC, "c"), packed(SECRET), packed(SECRET)),
}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        name, kind, reference = (self.path.split("/") + ["", "", ""])[2:5]
        if name == "slow":
            time.sleep(600)
        manifest, blobs = REPOSITORIES.get(name, (None, {}))
        body = manifest if kind == "manifests" else blobs.get(reference)
        status = 401 if name == "private" and self.headers["Authorization"] != LOGIN else 404 if body is None else 200
        body = body if status == 200 else b""
        if status == 200 and kind == "blobs":
            print(name, reference, flush=True)
        self.send_response(status)
        self.send_header("WWW-Authenticate", 'Basic realm="test"')
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


http.server.ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
