"""An HTTPS server for the webhooks of a scenario. It runs in the test's process, and records what it receives."""
import base64
import http.server
import json
import pathlib
import socket
import ssl
import subprocess
import tempfile
import threading


def own_address(peer):
    """Returns the address at which `peer` reaches this machine."""
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        probe.connect((peer, 1))
        return probe.getsockname()[0]


class WebhookServer:
    """`handlers` maps a path to a function from the request's document to the status code and the response's."""

    def __init__(self, peer):
        self.handlers = {}
        address, owner = own_address(peer), self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                document = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                code, reply = owner.handlers[self.path.split("?")[0]](document)
                body = json.dumps(reply).encode()
                self.send_response(code)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with tempfile.TemporaryDirectory() as directory:
            key, certificate = pathlib.Path(directory, "key"), pathlib.Path(directory, "certificate")
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                            "/CN=webhook", "-addext", f"subjectAltName=IP:{address}", "-keyout", key, "-out", certificate],
                           check=True, capture_output=True)
            context.load_cert_chain(certificate, key)
            self.bundle = base64.b64encode(certificate.read_bytes()).decode()
        self.server = http.server.ThreadingHTTPServer((address, 0), Handler)
        self.server.handle_error = lambda *_: None  # A client that times out closes its connection.
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"https://{address}:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def client_config(self, path, handler):
        self.handlers[path] = handler
        return {"url": self.url + path, "caBundle": self.bundle}
