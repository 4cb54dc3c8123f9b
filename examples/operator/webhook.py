"""The admission webhook. It does what a schema cannot: it records who created a Website, and protects that record."""
import base64
import contextlib
import http.server
import json
import ssl

CREATOR = "example.com/creator"


def creator_of(site):
    return site["metadata"].get("annotations", {}).get(CREATOR)


def mutate(request):
    """Sets the creator of a new Website, and restores it if an update omits it."""
    site, old = request["object"], request.get("oldObject")
    creator = creator_of(site) or creator_of(old) if old else request["userInfo"]["username"]
    if creator == creator_of(site):
        return {"allowed": True}
    annotations = {**site["metadata"].get("annotations", {}), CREATOR: creator}
    patch = [{"op": "add", "path": "/metadata/annotations", "value": annotations}]
    return {"allowed": True, "patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(patch).encode()).decode()}


def validate(request):
    """Runs after all mutating webhooks, so it sees the object that will be stored."""
    if creator_of(request["object"]) != creator_of(request["oldObject"]):
        return {"allowed": False, "status": {"code": 403, "message": f"the annotation {CREATOR} cannot be changed"}}
    return {"allowed": True}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    timeout = 120
    disable_nagle_algorithm = True

    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        decide = mutate if self.path.startswith("/mutate") else validate
        body = json.dumps({**review, "response": {"uid": request["uid"], **decide(request)}}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def handle(self):
        with contextlib.suppress(OSError):  # A node closes the connection if the response takes too long.
            super().handle()

    def log_message(self, *_):
        pass


def serve():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("/tls/tls.crt", "/tls/tls.key")
    server = http.server.ThreadingHTTPServer(("", 8443), Handler)
    # The handshake runs in the thread of its connection, so that a silent client blocks no other.
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    server.serve_forever()
