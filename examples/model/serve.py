"""Responds to GET /?text=... with the language of the text."""

import http.server
import json
import pathlib
import signal
import socketserver
import threading
import urllib.parse

from model import predict


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        text = dict(urllib.parse.parse_qsl(self.path.partition("?")[2])).get("text", "what language is this")
        language, probability = predict(self.server.model, text)
        body = json.dumps({"text": text, "language": language, "probability": round(probability, 2)}).encode() + b"\n"
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    request_queue_size = 128


if __name__ == "__main__":
    with Server(("", 8080), Handler) as server:  # Leaving the block waits for the open requests.
        server.model = json.loads(pathlib.Path("/model/model.json").read_text())
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
        server.serve_forever()
