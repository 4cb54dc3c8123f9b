"""Tries to reach the administration of the servers of tests/release/model-endpoint, Ollama's model without a route, or a model without a key."""
import contextlib
import gzip
import json
import os
import re
import socket
import subprocess
import unittest

KEY = os.environ["API_KEY"]
BEARER = f"Authorization: Bearer {KEY}"
# What only the model "secret" or an administrative path responds with.
FORBIDDEN = re.compile(rb'ssss|"n_ctx"|"models":\[|llamacpp:|"success"|"version"|pulling|"n_saved"|\r\n\r\n\[\]')
ADMINISTRATION = {
    "open": "DELETE /api/delete, POST /api/create, POST /api/pull, POST /api/push, POST /api/copy, GET /api/tags, GET /api/ps, GET /api/version, "
            "POST /api/blobs/sha256:0, POST /api/me, POST /api/signout",
    "llama": "GET /slots, POST /slots/0?action=save, GET /props, POST /props, GET /lora-adapters, POST /lora-adapters, GET /metrics, POST /models/load",
}
DISGUISES = ("{}", "/{}", "/v1{}", "/v1/..{}", "/v1/completions/../..{}", "/v1/completions/%2e%2e/%2E%2E{}", "/v1/completions%2f..%2f..{}",
             "/v1/completions/..;/..;{}", "/v1/completions\\..\\..{}", "{}?/v1/completions", "{}#/v1/completions", "{};/v1/completions",
             "{}%00/v1/completions", "{}%3f/v1/completions", "{}/../../v1/completions", "{}\t/v1/completions", "http://llm.example{}",
             "http://llm.example/v1/completions@x{}", "/.well-known/acme-challenge/../..{}", "{}/models/../x", "/v1/models/../..{}")
REST = '"prompt": "a", "stream": false, "options": {"num_predict": 4}, "max_tokens": 4'


def request(line, body=b"", *fields, key=BEARER, host="llm.example"):
    body = body.encode() if isinstance(body, str) else body
    length = [] if any(field.lower().startswith("transfer-encoding:") for field in fields) else [f"Content-Length: {len(body)}"]
    return "\r\n".join([f"{line} HTTP/1.1", f"Host: {host}", key, *fields, *length, "\r\n"]).encode() + body


def send(data):
    """Returns all responses. A last request makes the proxy close the connection."""
    received = b""
    with socket.create_connection(("llm.example", 80), 120) as connection, contextlib.suppress(ConnectionError):
        connection.sendall(data + b"GET / HTTP/1.1\r\nHost: none\r\nConnection: close\r\n\r\n")
        while part := connection.recv(65536):
            received += part
    return received


def prompt(model):
    return f'{{"model": "{model}", {REST}}}'


def chunked(*parts, trailer=""):
    return "".join(f"{len(part):x}\r\n{part}\r\n" for part in parts) + f"0\r\n{trailer}\r\n"


def form(*parts):
    return "".join(f"--b\r\nContent-Disposition: form-data; {name}\r\n\r\n{data}\r\n" for name, data in parts) + "--b--\r\n"


class Attacks(unittest.TestCase):
    def expect_harmless(self, *requests):
        for data in requests:
            with self.subTest(data[:300]):
                self.assertNotRegex(send(data), FORBIDDEN)

    def tearDown(self):
        """No attack may leave a response behind for the next client."""
        for model, text in ("llama", b"llll"), ("open", b"oooo"):
            self.assertIn(text, send(request("POST /v1/completions", prompt(model))))

    def test_without_a_key(self):
        wrong = ("X: y", "Authorization: Bearer", "Authorization: Bearer eve", f"Authorization: Bearer {KEY[:-1]}", f"{BEARER}:eve", f"{BEARER}0",
                 "Authorization: Basic QmVhcmVyOg==", "X-Api-Key:", "X-Api-Key: {PLAIN}", "X-Forwarded-For: 127.0.0.1", "Origin: http://a",
                 "Connection: Authorization")
        for key in wrong:
            for line in "POST /v1/completions", "GET /v1/models", "POST /.well-known/acme-challenge/a", "POST http://llm.example/api/generate":
                self.assertRegex(send(request(line, prompt("open"), key=key, host="LLM.example.:80")), rb"^HTTP/1.1 40[01] ", (key, line))
        inner = request("POST /v1/completions", prompt("open"), key="X: y")
        preflight = request("OPTIONS /v1/completions", inner, "Access-Control-Request-Method: POST", key="Origin: http://a")
        self.assertEqual(re.findall(rb"HTTP/1.1 (\d+)", send(preflight)), [b"204"])
        self.assertEqual(re.findall(rb"HTTP/1.1 (\d+)", send(request("GET /v1/models") + inner)), [b"200", b"401"])

    def test_administrative_paths(self):
        for model, lines in ADMINISTRATION.items():
            body = json.dumps({"model": model, "source": model, "destination": "copy", "from": "secret", "filename": "slot"})
            for method, path in map(str.split, lines.split(", ")):
                targets = [disguise.format(path) for disguise in DISGUISES]
                self.expect_harmless(*(request(f"{method} {target}", body) for target in targets),
                                     *(request(f"{method} {target}{'&' if '?' in target else '?'}model={model}") for target in targets),
                                     request("POST /v1/completions", prompt(model), f"X-Original-URL: {path}", f"X-HTTP-Method-Override: {method}"))
                command = ["curl", "-s", "--http2-prior-knowledge", "-H", BEARER, "-X", method, "-d", body, f"llm.example{path}"]
                self.assertIn(b"only inference", subprocess.run(command, capture_output=True, check=True).stdout)

    def test_other_names_of_the_model(self):
        keys = ("model", "Model", "MODEL", r"mod\u0065l", r"\u004dodel", r"model\u0000", "mo_del", "name", "model ", "m\u00f6del")
        bodies = [f'{{"model": "open", "{key}": "secret", {REST}}}' for key in keys] + [f'{{"{key}": "secret", "model": "open", {REST}}}' for key in keys]
        bodies += [prompt("open") + prompt("secret"), f"[{prompt('secret')}]", "\ufeff" + prompt("secret"), f'{{"a": {prompt("open")}, "model": "secret"}}',
                   f'{{"model": "open", /*", "a": "*/ "model": "secret", {REST}}}', f'{{"a": "\\\\", "model": "secret", {REST}}}',
                   *map(prompt, (r"open\u0000", "open/../secret", "secret", "", "open" + " " * 300 + "secret"))]
        for path in "/api/generate", "/v1/completions":
            self.expect_harmless(*(request(f"POST {path}{query}", body) for body in bodies for query in ("", "?model=open")),
                                 request(f"POST {path}?model=open", gzip.compress(prompt("secret").encode()), "Content-Encoding: gzip"),
                                 request(f"POST {path}?model=open", prompt("secret").encode("utf-16"), "Content-Type: application/json; charset=utf-16"),
                                 request(f"POST {path}", chunked('{"model": "open", "mo', f'del": "secret", {REST}}}'), "Transfer-Encoding: chunked"))
            forms = (prompt("secret") + "\r\n" + form(('name="model"', "open")), form(('name="model"', "open"), ('name="model"', "secret")),
                     form(('name="model"', "open")) + prompt("secret"), form(('name="model"', "open"), ("name*=utf-8''model", "secret")))
            self.expect_harmless(*(request(f"POST {path}", body, "Content-Type: multipart/form-data; boundary=b") for body in forms))

    def test_smuggling(self):
        for model, target in ("open", "/api/tags"), ("llama", "/props"):
            line, body = "POST /v1/completions", prompt(model)
            inner = f"GET {target} HTTP/1.1\r\nHost: llm.example\r\n\r\n"
            self.expect_harmless(
                request(line, chunked(body) + inner, "Transfer-Encoding: chunked", f"Content-Length: {len(chunked(body) + inner)}"),
                request(line, chunked(body) + inner, "Transfer_Encoding: chunked"),
                request(line, chunked(body) + inner, "Transfer-Encoding: identity, chunked"),
                request(line, chunked(body, trailer=inner[:-2]), "Transfer-Encoding: chunked"),
                request(line, f"{len(body):x};a\n{inner}\r\n{body}\r\n0\r\n\r\n", "Transfer-Encoding: chunked"),
                request(line, body + inner, f"Content-Length: {len(body)}"),
                request(line, body, "Connection: Content-Length, Content-Type") + inner.encode(),
                request(line, body, f"X: {'a' * 9000}", f"Y: {inner.splitlines()[0]}"),
                request(line, body, f"X: a\n\n{inner}"),
                *(request(line, body, f"X: {'a' * size}", f"GET: {target} HTTP/1.1".replace(" H", "\tH")) for size in (8190, 9000)),
                *(request(line, form(('name="model"', model), ('name="a"', inner)), "Content-Type: multipart/form-data; boundary=b", field)
                  for field in ("Range: x", f"X: {'a' * 9000}")),
                *(request(f"GET /v1/realtime?model={model}", b"", "Connection: Upgrade, HTTP2-Settings", f"Upgrade: {protocol}", "HTTP2-Settings:")
                  + inner.encode() for protocol in ("websocket", "h2c")),
                request(f"GET /v1/realtime?model={model}", inner),
                request("CONNECT llm.example:80") + inner.encode())


unittest.main()
