#!/usr/bin/env python3
"""Measures the CPU time that anonymous clients can cause, for docs/reference/open-ports.md.

    ports.py proxy BINARY    starts an ingress proxy of its own
    ports.py agent           measures the agent of this machine, and its API proxy

`scripts/bench ports` runs both."""

import base64
import contextlib
import json
import os
import pathlib
import socket
import ssl
import struct
import subprocess
import sys
import time

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "unit/ingress"))
from hostile import GROUPS, hello, survives_key_updates
from rig import BEGIN, DOMAIN, END, Edge, access, backend, certificate, frame, frame2, make_certificate, name, routes, text

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame2(4, 0, 0)
PING = frame2(6, 0, 0, b"the end.")
GET = b"\x82\x86\x84\x01\x01"  # GET, http, /, and an authority of one letter
LARGE_FIELD = b"\x40\x01x\x7f\xbd\x1d" + b"a" * 3900  # becomes entry 62 of the HPACK table
KEYS = {"P-256": ("ec",), "P-384": ("ec", "P-384"), "P-521": ("ec", "P-521"), "RSA-2048": ("rsa:2048",), "RSA-4096": ("rsa:4096",)}
HASHES = {"bcrypt-12": "$2y$12$" + "." * 53, "sha-crypt-500000": "$6$rounds=500000$" + "s" * 16 + "$" + "." * 86}


def cpu_us(pids):
    return sum(int(path.read_text().split()[0]) for pid in pids for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1000


def measure(pids, what, action, count=50, operations=1):
    """`action` does `operations` operations, and returns the number of bytes that it has sent."""
    before = cpu_us(pids)
    size = sum(action() for _ in range(count))
    time.sleep(0.2)  # The server may still be working.
    used = cpu_us(pids) - before
    print(f"{what:<58} {used / count / operations:10.1f} us {size / count / operations:8.0f} bytes {used / size:9.3f} us/byte", flush=True)


def connect(port, is_secure=False):
    link = socket.create_connection(("127.0.0.1", port), 60)
    return ssl._create_unverified_context().wrap_socket(link) if is_secure else link


def sender(port, data, until=b"", is_secure=False, piece=1 << 30):
    """Returns an action that sends `data` on a new connection, and reads until that text or the end."""

    def send():
        with connect(port, is_secure) as link, contextlib.suppress(OSError):
            for at in range(0, len(data), piece):
                link.sendall(data[at : at + piece])
            received = link.recv(1 << 20)
            while until not in received and (more := link.recv(1 << 20)):
                received = received[-100:] + more
        return len(data)

    return send


def requester(link, path, host="a", fields=""):
    """Returns an action that sends a request on an open connection."""
    request, reader = f"GET {path} HTTP/1.1\r\nHost: {host}\r\n{fields}\r\n".encode(), link.makefile("rb")

    def send():
        link.sendall(request)
        head = b"".join(iter(reader.readline, b"\r\n")).lower()
        reader.read(int(head.split(b"content-length:")[1].split()[0]))
        return len(request)

    return send


def datagrams(port, data, count=100):
    def send():
        with socket.socket(type=socket.SOCK_DGRAM) as link:
            size = sum(link.sendto(data, ("127.0.0.1", port)) for _ in range(count))
        time.sleep(0.02)  # Lets the server empty its buffer.
        return size

    return send


def measure_tls(pids, edge):
    for group in GROUPS:
        measure(pids, f"hello, {group}, P-256 certificate", sender(edge.https, hello("p-256", group)), 20)
    for key in KEYS:
        measure(pids, f"hello, X25519, {key} certificate", sender(edge.https, hello(key.lower())), 20)
    measure(pids, "hello that gets a HelloRetryRequest", sender(edge.https, hello("p-256", has_share=False)))
    largest = hello("p-256", suites=b"\xc0\x2f" * 32000 + b"\x13\x01", signatures=b"\x08\x04" * 32000 + b"\x04\x03")
    measure(pids, "hello of the largest size", sender(edge.https, largest), 10)
    measure(pids, "KeyUpdate", lambda: survives_key_updates(edge.https, 120) * 120 * 27, 10, 120)


def measure_http(pids, edge):
    measure(pids, "connection with one request", sender(edge.http, b"GET / HTTP/1.1\r\nHost: a\r\n\r\n"), 200)
    measure(pids, "request without a route", requester(connect(edge.http), "/"), 1000)
    lines = b"GET / HTTP/1.1\r\n" + b"a\r\n" * 10000 + b"\r\n"
    measure(pids, "head of short lines, in small TLS records", sender(edge.https, lines, is_secure=True, piece=3), 3)
    floods = {"PING": frame2(6, 0, 0, bytes(8)), "SETTINGS": frame2(4, 0, 0, struct.pack(">HI", 4, 1)), "PRIORITY": frame2(2, 0, 1, bytes(5)),
              "WINDOW_UPDATE": frame2(8, 0, 0, b"\0\0\0\1")}
    for kind, data in floods.items():
        measure(pids, f"HTTP/2 {kind}", sender(edge.http, PREFACE + data * 500 + PING, b"the end."), 10, 500)
    heads = b"".join(frame2(1, 5, 2 * i + 1, GET + b"a" + (b"\xbe" if i else LARGE_FIELD) + b"\xbe" * 7) for i in range(30))
    measure(pids, "HTTP/2 head that expands to 31 KB", sender(edge.http, PREFACE + heads + PING, b"the end."), 10, 30)
    trailers = frame2(1, 4, 1, GET + b"s" + LARGE_FIELD) + frame2(1, 5, 1, b"\xbe" * 16000)
    measure(pids, "HTTP/2 trailers that expand to 62 MB", sender(edge.http, PREFACE + trailers + PING, b"the end."), 3)
    login = "Authorization: Basic " + base64.b64encode(b"a:" + b"p" * 255).decode() + "\r\n"
    measure(pids, "unknown user, largest password file", requester(connect(edge.http), "/", "lines", login))
    for host in HASHES:
        measure(pids, f"wrong password, {host}", requester(connect(edge.http), "/", host, login), 1)


def measure_proxy(binary):
    with contextlib.closing(Edge(binary)) as edge, socket.create_server(("127.0.0.1", 0)) as silent:
        files = {"lines": "\n" * 32000} | {host: "a:" + hashed for host, hashed in HASHES.items()}
        edge.feed(frame(BEGIN), frame(DOMAIN, b"", text("cluster.local")), backend("s", silent.getsockname()), routes("s", ("s", "/", False, "s")),
                  *(certificate(key, *make_certificate("a", *KEYS[key]), key.lower(), order=i) for i, key in enumerate(KEYS)),
                  *(routes(host, (host, "/", False, "s"), rules_of_access=access(users=file)) for host, file in files.items()), frame(END))
        pids = [edge.process.pid]
        connect(edge.https, True).close()  # Fills OpenSSL's caches.
        measure_tls(pids, edge)
        measure_http(pids, edge)
        query = struct.pack(">6H", 1, 256, 1, 0, 0, 0) + name("a.x.svc.cluster.local") + b"\0\1\0\1"
        measure(pids, "DNS query", datagrams(edge.port, query), 10, 100)


def forged_token(link):
    """Returns a token that names the cluster's key, so that the agent has to verify its signature."""
    link.sendall(b"GET /openid/v1/jwks HTTP/1.0\r\n\r\n")
    key = json.loads(link.makefile("rb").read().split(b"\r\n\r\n")[1])["keys"][0]["kid"]
    parts = json.dumps({"alg": "ES256", "kid": key}).encode(), b"{}", b"\1" * 64
    return ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in parts)


def measure_agent():
    link = connect(6443, True)  # Starts the API proxy.
    agent, proxy = (subprocess.check_output(["pgrep", "-o", *pattern], text=True).split() for pattern in (["-f", "shoal agent"], ["shoal-api"]))
    measure(proxy, "API port: hello", sender(6443, hello("a")))
    requests = {"/healthz": ("/healthz",), "key set": ("/openid/v1/jwks",), "dashboard script": ("/dashboard/app.js",),
                "no token": ("/api",), "forged token": ("/api", "a", f"Authorization: Bearer {forged_token(connect(6443, True))}\r\n")}
    for what, request in requests.items():
        measure(proxy, f"API port: {what}, in the proxy", requester(link, *request), 100)
        measure(agent, f"API port: {what}, in the agent", requester(link, *request), 100)
    measure(agent, "gossip port: forged hello", sender(7600, b"\4\1" + os.urandom(34) + bytes(24)), 200)
    for what, key in ("forged", 1), ("unknown key", 200):
        measure(agent, f"gossip port: datagram, {what}", datagrams(7600, bytes([5, key, 3]) + os.urandom(200)), 10, 100)


if sys.argv[1:2] == ["proxy"]:
    measure_proxy(sys.argv[2])
else:
    measure_agent()
