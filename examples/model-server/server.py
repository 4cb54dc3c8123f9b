"""Serves GET /predict?x=5.1,3.5,1.4,0.2, which classifies an iris by its measurements in cm, and GET /healthz."""

import json
import signal
import socket
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlparse

import joblib

model = joblib.load("model.joblib")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url = urlparse(self.path)
        if url.path == "/healthz":
            return self.answer(200, {"status": "ok"})
        if url.path != "/predict":
            return self.answer(404, {"error": "there are /predict and /healthz"})
        try:
            values = [float(text) for text in parse_qs(url.query)["x"][0].split(",")]
            kind = model["forest"].predict([values])[0]
        except (KeyError, ValueError) as error:
            return self.answer(400, {"error": f"x is four numbers with commas: {error}"})
        return self.answer(200, {"iris": model["names"][kind], "pod": socket.gethostname()})

    def answer(self, status, document):
        body = json.dumps(document).encode() + b"\n"
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


# PID 1 in a container ignores SIGTERM unless it installs a handler.
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
ThreadingHTTPServer(("", 8080), Handler).serve_forever()
