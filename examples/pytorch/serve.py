"""Serves a model from MLflow at GET /predict?x=0.3&y=0.4: serve.py runs:/RUN/model.pt"""

import json
import signal
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlparse

import mlflow
import torch

import model

saved = torch.load(mlflow.artifacts.download_artifacts(sys.argv[1]))
network = model.build(saved["width"])
network.load_state_dict(saved["weights"])


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url = urlparse(self.path)
        query = dict(parse_qsl(url.query))
        if url.path != "/predict":
            return self.respond(404, {"error": "use /predict"})
        try:
            point = torch.tensor([float(query["x"]), float(query["y"])])
        except (KeyError, ValueError):
            return self.respond(400, {"error": "x and y must be numbers"})
        return self.respond(200, {"inside": bool(network(point).argmax()), "run": saved["run"]})

    def respond(self, status, document):
        body = json.dumps(document).encode() + b"\n"
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


# PID 1 in a container ignores SIGTERM unless it installs a handler.
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
ThreadingHTTPServer(("", 8080), Handler).serve_forever()
