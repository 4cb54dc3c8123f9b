"""Serves a directory as plain files, as Hugging Face repositories and as S3 buckets, with optional faults.

    source_server.py DIRECTORY PORT [CERTIFICATE KEY]

Large files are redirected to a second server on PORT + 1, as the Hub does. tests/release/sources checks that
huggingface_hub accepts this Hub. A path with "private" in it needs the bearer token "secret". Prints "PORT PATH BYTES
AUTHORIZATION STATUS CLIENT_PORT" for each response. The file DIRECTORY/fault selects a fault for the contents of files:

    lie       changes the last byte
    cut       closes the connection halfway, unless the request resumes the file
    change    like cut, and the range has another ETag
    rclone    like cut, and the range has status 200
    die       closes the connection halfway, and ignores ranges
    longer    sends one more byte
    unsized   sends no Content-Length
    plain     redirects to http://
    down      responds with status 503, and interrupts running responses
    whole     ignores ranges
    ranged    responds with status 400 to a request for a large file without a range
    short     ends each range after a third of the file
    untagged  sends no ETag
    gated     masks the checksums of large files in listings

DIRECTORY/names, a JSON list, replaces the names in listings. Other files in DIRECTORY set:

    quota     "REQUESTS SECONDS HEADER" limits the requests for a repository's files, with RateLimit or Retry-After
    rate      the bytes per second of each response
    region    the region of the buckets
"""

import contextlib
import functools
import hashlib
import http.server
import json
import pathlib
import re
import ssl
import sys
import threading
import time
import urllib.parse
from xml.sax.saxutils import escape

COMMIT = "c0" * 20
PAGE = 2
LARGE_BYTES = 1000


def checksum(path, algorithm, prefix=b""):
    return cached_checksum(path, path.stat().st_mtime_ns, algorithm, prefix)


def etag_of(path):
    return checksum(path, "md5") if path.stat().st_size < 1 << 20 else f"{path.stat().st_mtime_ns}-2"


@functools.cache
def cached_checksum(path, _modified, algorithm, prefix):
    with path.open("rb") as file:
        return hashlib.file_digest(file, lambda: hashlib.new(algorithm, prefix)).hexdigest()


def describe(name, path):
    size = path.stat().st_size
    if size < LARGE_BYTES:
        return {"type": "file", "path": name, "size": size, "oid": checksum(path, "sha1", b"blob %d\0" % size)}
    return {"type": "file", "path": name, "size": size, "oid": "1" * 40,
            "lfs": {"oid": checksum(path, "sha256"), "size": size, "pointerSize": 130}}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def log_message(self, *_):
        pass

    def respond(self, status, body=b"", **headers):
        self.status = status
        self.send_response(status)
        for name, value in {"Content_Length": len(body), **headers}.items():
            if value is not None:
                self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    def setting(self, name):
        path = self.server.root / name
        return path.read_text().strip() if path.exists() else ""

    def origin(self, offset=0):
        return f"{self.server.scheme}://{self.headers['Host'].split(':')[0]}:{self.server.ports[offset]}"

    def page_of(self, directory, cursor):
        """Returns a page of (name, path), and the next cursor or None."""
        files = sorted(path for path in directory.rglob("*") if path.is_file())
        entries = [(str(path.relative_to(directory)), path) for path in files]
        if self.setting("names"):
            entries = [(name, files[0]) for name in json.loads(self.setting("names"))]
        return entries[cursor:cursor + PAGE], cursor + PAGE if cursor + PAGE < len(entries) else None

    def send_file(self, path, **headers):
        fault, size = self.setting("fault"), path.stat().st_size
        if fault == "down":
            return self.respond(503)
        wanted = re.fullmatch(r"bytes=(\d+)-(\d*)", self.headers.get("Range", "")) if fault not in ("die", "whole", "unsized") else None
        start, stop = (int(wanted[1]), min(size, int(wanted[2] or size) + 1)) if wanted else (0, size)
        if wanted and start >= size:
            return self.respond(416, Content_Range=f"bytes */{size}")
        if fault == "ranged" and not wanted and size >= LARGE_BYTES:
            return self.respond(400)
        if fault == "short" and wanted:
            stop = min(stop, start + size // 3 + 1)
        end = size // 2 if fault in ("cut", "rclone", "change", "die") and stop - start == size >= LARGE_BYTES else stop
        etag = None if fault == "untagged" else '"changed"' if fault == "change" and start else f'"{etag_of(path)}"'
        # A response to HEAD is complete without a body, so the client may already be reusing its connection.
        self.close_connection |= self.command == "GET" and (end < stop or fault == "unsized")
        self.respond(206 if wanted and fault != "rclone" else 200, **{
            "Content_Length": None if fault == "unsized" else stop - start + (fault == "longer"), "ETag": etag,
            "Content_Range": f"bytes {start}-{stop - 1}/{size}" if wanted else None, **headers})
        with path.open("rb") as file:
            file.seek(start)
            while self.command == "GET" and (data := file.read(min(1 << 16, end - file.tell()))):
                time.sleep(len(data) / float(self.setting("rate") or "inf"))
                if self.setting("fault") == "down":
                    raise ConnectionAbortedError
                self.wfile.write(data[:-1] + bytes([data[-1] ^ 1]) if fault == "lie" and file.tell() == size else data)
                self.sent_bytes += len(data)
        self.wfile.write(b"x" * (fault == "longer"))

    def send_tree(self, repository, query):
        entries, cursor = self.page_of(self.server.root / repository, int(query.get("cursor", 0)))
        link = f'<{self.origin()}{self.path.split("?")[0]}?recursive=true&cursor={cursor}>; rel="next"' if cursor else None
        directories = [{"type": "directory", "path": name.rpartition("/")[0], "oid": "2" * 40, "size": 0}
                       for name, _ in entries if "/" in name]
        body = json.dumps(directories + [describe(*entry) for entry in entries]).encode()
        self.respond(200, re.sub(b"[0-9a-f]{64}", b"*" * 64, body) if self.setting("fault") == "gated" else body, Link=link)

    def send_bucket(self, bucket, query):
        prefix = query.get("prefix", "")
        entries, cursor = self.page_of(self.server.root / bucket / prefix, int(query.get("continuation-token", 0)))
        objects = [("", 0, "")] + [(name, path.stat().st_size, etag_of(path)) for name, path in entries]
        contents = "".join(f"<Contents><Key>{escape(prefix + name)}</Key><Size>{size}</Size>"
                           f"<ETag>&quot;{etag * (self.setting('fault') != 'untagged')}&quot;</ETag></Contents>"
                           for name, size, etag in objects if prefix + name)
        self.respond(200, (f"<ListBucketResult><IsTruncated>{str(bool(cursor)).lower()}</IsTruncated>{contents}"
                           f"<NextContinuationToken>{cursor}</NextContinuationToken></ListBucketResult>").encode())

    def exceeds_quota(self):
        """Counts the request, and rejects it if the window is used up."""
        requests, seconds, header = (self.setting("quota") or "inf 0 -").split()
        with self.server.lock:
            if time.monotonic() >= self.server.window_end:
                self.server.window_end, self.server.used = time.monotonic() + int(seconds), 0
            self.server.used += 1
            if self.server.used <= float(requests):
                return False
        left = int(self.server.window_end - time.monotonic()) + 1
        self.respond(429, **{header: f'"resolvers";r=0;t={left}' if header == "RateLimit" else left})
        return True

    def resolve(self, repository, name):
        if self.exceeds_quota():
            return
        entry = describe(name, self.server.root / repository / name)
        path = urllib.parse.quote(f"/{repository}/{name}")
        if "lfs" in entry:
            self.respond(302, Location=self.origin(1) + path, X_Repo_Commit=COMMIT, X_Linked_Size=entry["size"],
                         X_Linked_Etag=f'"{entry["lfs"]["oid"]}"')
        else:
            self.respond(307, Location=path, X_Repo_Commit=COMMIT)

    def route(self, path, query):
        is_first = self.server.server_port == self.server.ports[0]
        api = re.fullmatch(r"/api/(?:models/)?(.+)/(revision|tree)/(.+)", path)
        if is_first and "private" in path and self.headers["Authorization"] != "Bearer secret":
            self.respond(401, X_Error_Message="Invalid username or password.")
        elif self.setting("region") not in self.headers.get("Authorization", ""):
            self.respond(301, x_amz_bucket_region=self.setting("region"))
        elif api and api[2] == "revision" and api[3] in ("main", "refs/pr/1"):
            self.respond(200, json.dumps({"id": api[1], "sha": COMMIT}).encode())
        elif api and api[3] == COMMIT:
            self.send_tree(api[1], query)
        elif "list-type" in query:
            self.send_bucket(path[1:], query)
        elif file := re.fullmatch(f"/(.+)/resolve/{COMMIT}/(.+)", path):
            self.resolve(file[1], file[2])
        elif "to" in query or self.setting("fault") == "plain":
            self.respond(302, Location=query.get("to", self.origin().replace("https", "http") + path))
        elif (self.server.root / path[1:]).is_file():
            self.send_file(self.server.root / path[1:], X_Repo_Commit=COMMIT)
        else:
            self.respond(404, b"<Error><Message>No such \x1b[2Jfile.</Message></Error>")

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        self.sent_bytes = self.status = 0
        try:
            self.route(urllib.parse.unquote(url.path), dict(urllib.parse.parse_qsl(url.query)))
        except OSError:
            self.close_connection = True
        self.server.report(f"{self.server.server_port} {url.path} {self.sent_bytes} {self.headers['Authorization']} "
                           f"{self.status} {self.client_address[1]}")

    do_HEAD = do_GET


class Server(http.server.ThreadingHTTPServer):
    request_queue_size, lock, window_end = 64, threading.Lock(), 0
    daemon_threads = False  # server_close() waits for the handlers.

    def handle_error(self, request, client_address):
        if not isinstance(sys.exception(), OSError):  # Clients disconnect at any time.
            super().handle_error(request, client_address)


@contextlib.contextmanager
def serve(root, ports, report, certificate=None, key=None, host=""):
    """Runs both servers, and yields their ports.

    A response is reported after it was sent, so the client may exit first. All are reported when the context ends.
    """
    servers = [Server((host, port), Handler) for port in ports]
    for server in servers:
        server.root, server.report, server.scheme = pathlib.Path(root), report, "https" if certificate else "http"
        server.ports = [each.server_port for each in servers]
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate, key)
            server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
    yield servers[0].ports
    for server in servers:
        server.shutdown()
        server.server_close()


if __name__ == "__main__":
    with serve(sys.argv[1], [int(sys.argv[2]), int(sys.argv[2]) + 1], lambda line: print(line + "\n", end="", flush=True), *sys.argv[3:]):
        threading.Event().wait()
