"""A receiver of alerts: webhook.py PORT DIR

Appends the body of each POST to /NAME/secret-token to DIR/NAME.jsonl. Responds with 503 while DIR/NAME.down exists.
"""

import http.server
import pathlib
import sys


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        _, name, token = self.path.split("/")
        path = pathlib.Path(sys.argv[2], name)
        status = 404 if token != "secret-token" else 503 if path.with_suffix(".down").exists() else 200
        if status == 200:
            with path.with_suffix(".jsonl").open("ab") as log:
                log.write(body + b"\n")
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()


http.server.ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
