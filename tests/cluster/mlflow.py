#!/usr/bin/env python3
"""mlflow.py FILE: emulates an MLflow tracking server (REST API 2.0) on port 5000, and logs each request to FILE as
JSON.
"""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

ANSWERS = {
    "experiments/create": {"experiment_id": "7"},
    "runs/search": {},
    "runs/create": {"run": {"info": {"run_id": "abc"}}},
    "runs/log-batch": {},
    "runs/update": {},
}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer(404, {"error_code": "RESOURCE_DOES_NOT_EXIST", "message": "no such experiment"})

    def do_POST(self):
        path = self.path.removeprefix("/api/2.0/mlflow/")
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with open(sys.argv[1], "a") as log:
            print(json.dumps({"path": path, "host": self.headers["Host"], "type": self.headers["Content-Type"], "body": body}), file=log)
        self.answer(200, ANSWERS[path])

    def answer(self, status, document):
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer(("", 5000), Handler).serve_forever()
