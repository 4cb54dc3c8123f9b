"""A mutating admission webhook that adds an idle container to a pod: injector.py PORT CERTIFICATE KEY"""

import base64
import http.server
import json
import ssl
import sys


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        sidecar = {"name": "sidecar", "image": "shoal.example/busybox:1", "imagePullPolicy": "IfNotPresent",
                   "command": ["sh", "-c", "trap exit TERM; sleep 1000 & wait"]}
        patch = json.dumps([{"op": "add", "path": "/spec/containers/-", "value": sidecar}])
        review["response"] = {"uid": request["uid"], "allowed": True, "patchType": "JSONPatch",
                              "patch": base64.b64encode(patch.encode()).decode()}
        body = json.dumps(review).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[2], sys.argv[3])
server = http.server.ThreadingHTTPServer(("", int(sys.argv[1])), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
