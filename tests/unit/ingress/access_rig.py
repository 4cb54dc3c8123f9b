"""A pod and a client for the tests of access rules."""

import base64
import http.client
import http.server
import threading


class Pod(http.server.ThreadingHTTPServer):
    """Responds with its name and the Authorization header that it got. Holds "/held" until `release` is set."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, name, ip="127.0.0.1"):
        self.name, self.requests = name, 0
        self.holding, self.release = threading.Semaphore(0), threading.Event()
        super().__init__((ip, 0), Handler)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, request, client_address):
        """Ignores errors, because a proxy closes connections that it no longer needs."""


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *arguments):
        """Suppresses the request log."""

    def do_GET(self):
        self.server.requests += 1
        self.server.last = self.path, self.headers, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        size = len(self.server.last[2])
        if self.path == "/held":
            self.server.holding.release()
            self.server.release.wait()
        body = f"{self.server.name} {size} {self.headers.get('Authorization')}".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET


def basic(credentials):
    return "Basic " + base64.b64encode(credentials.encode()).decode()


def ask(port, path="/", source="127.0.0.1", body=None, **headers):
    """Returns the status, and the body for 200 or else the challenge."""
    client = http.client.HTTPConnection("127.0.0.1", port, timeout=60, source_address=(source, 0))
    try:
        client.request("GET" if body is None else "POST", path, body, {name.replace("_", "-"): value for name, value in headers.items()})
        response = client.getresponse()
        return response.status, response.read().decode() if response.status == 200 else response.getheader("WWW-Authenticate")
    finally:
        client.close()
