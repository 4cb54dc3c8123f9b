"""The web server that the cases download from."""

import gzip
import io
import tarfile
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

REDIRECTS = {"/moved": "/files/hello.txt", "/loop": "/loop"}


def archive():
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        member = tarfile.TarInfo("inside/file")
        member.size = 7
        tar.addfile(member, io.BytesIO(b"packed\n"))
    return gzip.compress(data.getvalue(), mtime=0)


FILES = {"/": b"index\n", "/files/hello.txt": b"hello\n", "/files/a%20b.txt": b"space\n", "/files/a.tgz": archive()}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        path = self.path.partition("?")[0]
        body = FILES.get(path, b"")
        self.send_response(302 if path in REDIRECTS else 200 if body else 404)
        if path in REDIRECTS:
            self.send_header("Location", REDIRECTS[path])
        self.send_header("Last-Modified", "Wed, 21 Oct 2015 07:28:00 GMT")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", 80), Handler).serve_forever()
