"""A metrics adapter: adapter.py DIRECTORY

Serves the external metric "queue" with the value 30 on port 8443, to clients with a certificate from
DIRECTORY/front-proxy.pem. Its responses repeat the user that the front proxy has named.
"""
import http.server
import json
import ssl
import sys

API = "/apis/external.metrics.k8s.io/v1beta1"
RESPONSES = {
    API: {"resources": [{"name": "queue", "namespaced": True, "kind": "ExternalMetricValueList", "verbs": ["get"]}]},
    API + "/namespaces/default/queue": {"items": [{"metricName": "queue", "value": "30"}]},
}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        found = RESPONSES.get(self.path.partition("?")[0])
        body = json.dumps({**(found or {}), "users": self.headers.get_all("X-Remote-User")}).encode()
        self.send_response(200 if found else 404)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=f"{sys.argv[1]}/front-proxy.pem")
context.verify_mode = ssl.CERT_REQUIRED
context.load_cert_chain(f"{sys.argv[1]}/adapter.pem", f"{sys.argv[1]}/adapter.key")
server = http.server.ThreadingHTTPServer(("", 8443), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
