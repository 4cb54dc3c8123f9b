#!/usr/bin/env python3
"""Hostile clients make the proxy hold a bounded amount of memory, while ordinary clients are served."""

import contextlib
import http.client
import os
import pathlib
import resource
import select
import socket
import ssl
import struct
import sys
import threading
import time
import unittest

from rig import (BEGIN, DOMAIN, END, NAME, ON_DEMAND, Edge, access, address, backend, certificate, frame, frame2, limits_reached, listen, make_certificate,
                 name, routes, text)

EXE = sys.argv.pop(1)
os.environ.pop("MALLOC_PERTURB_", None)  # Meson sets it, and it makes the unused parts of allocations resident.
PEAK_MB_MAX = 100
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
NO_WINDOW = frame2(4, 0, 0, struct.pack(">HI", 4, 0))
GET = b"\x82\x86\x84\x01\x01"  # GET, http, /, and an authority of one letter
LARGE_FIELD = b"\x40\x01x\x7f\xbd\x1d" + b"a" * 3900  # becomes entry 62 of the HPACK table


def serve(listener, size):
    """Responds to each request with `size` bytes."""

    def answer(connection):
        with connection, contextlib.suppress(OSError):
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 32768)
            while connection.recv(65536):
                connection.sendall(response)

    response = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % size + bytes(size)
    with contextlib.suppress(OSError):
        while True:
            threading.Thread(target=answer, args=(listener.accept()[0],), daemon=True).start()


def is_reset(client):
    poll = select.poll()
    poll.register(client, select.POLLRDHUP)
    return bool(poll.poll(0))


def has_reset_stream(client):
    return frame2(3, 0, 1, struct.pack(">I", 11)) in client.recv(4096, socket.MSG_PEEK)  # ENHANCE_YOUR_CALM


class Memory(unittest.TestCase):
    def setUp(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        self.edge = Edge(EXE)
        self.addCleanup(self.edge.close)
        # Hosts: "s" sends small responses, "l" large ones, and "n" never answers.
        self.pods = {host: self.enterContext(listen()) for host in "sln"}
        for host, size in (("s", 2), ("l", 1 << 20)):
            threading.Thread(target=serve, args=(self.pods[host], size), daemon=True).start()
        self.edge.feed(frame(BEGIN), frame(DOMAIN, b"", text("cluster.local")),
                       frame(NAME, name("a.x.svc.cluster.local"), b"".join(address(f"10.1.{i // 250}.{i % 250}") for i in range(3000))),
                       certificate("c", *make_certificate("s"), "s"),
                       *(backend(host, pod.getsockname()) for host, pod in self.pods.items()),
                       routes("a", *((host, "/", False, host) for host in self.pods)), frame(END))
        self.ordinary = http.client.HTTPConnection("127.0.0.1", self.edge.http, timeout=30)
        self.addCleanup(self.ordinary.close)
        self.expect_served()

    def tearDown(self):
        self.expect_served()
        process = pathlib.Path(f"/proc/{self.edge.process.pid}")
        if "libasan" not in (process / "maps").read_text():  # ASan retains freed memory
            status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
            self.assertLess(int(status["VmHWM"].split()[0]) // 1024, PEAK_MB_MAX)

    def expect_served(self):
        """Always uses the same connection, from the same address as the attack."""
        self.ordinary.request("GET", "/", headers={"Host": "l"})
        self.assertEqual(len(self.ordinary.getresponse().read()), 1 << 20)

    def attack(self, count, data, port=None):
        """Returns connections that have sent `data` and read nothing."""
        clients = []
        for _ in range(count):
            client = self.enterContext(socket.socket())
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            client.settimeout(30)
            client.connect(("127.0.0.1", port or self.edge.http))
            with contextlib.suppress(ConnectionError):
                client.sendall(data)
            clients.append(client)
        return clients

    def expect_shed(self, clients, count, is_shed=is_reset):
        """The deadline is shorter than any timeout that would close them too."""
        deadline = time.monotonic() + 8
        while sum(map(is_shed, clients)) < count:
            self.assertLess(time.monotonic(), deadline)
            self.expect_served()

    def expect_heads(self, client, count):
        reader = self.enterContext(client.makefile("rb"))
        while count > 0:
            head = reader.read(9)
            count -= head[3] == 1
            reader.read(int.from_bytes(head[:3], "big"))

    def test_http2_heads(self):
        heads = b"".join(frame2(1, 4, 2 * i + 1, GET + b"n" + (b"\xbe" if i else LARGE_FIELD) + b"\xbe" * 7) for i in range(128))
        client, = self.attack(1, PREFACE + NO_WINDOW + heads)
        refused, received = frame2(3, 0, 255, struct.pack(">I", 7)), b""
        while refused not in received:
            received += client.recv(65536) or self.fail("closed")

    def test_unfinished_http2_heads(self):
        self.expect_shed(self.attack(1900, PREFACE + NO_WINDOW + frame2(1, 0, 1, GET + b"n" + LARGE_FIELD + b"\xbe" * 7) +
                                     frame2(9, 0, 1, b"\x0f\x11\x01a")), 1, has_reset_stream)

    def test_http2_fields_that_are_only_announced(self):
        """nghttp2 allocates 128 KiB for a Huffman-coded value of 65,535 bytes before any of it has arrived."""
        self.expect_shed(self.attack(600, PREFACE + NO_WINDOW + frame2(1, 0, 1, GET + b"n\x00\x01x\xff\x80\xff\x03a")), 100)

    def test_unread_http2_responses(self):
        requests = b"".join(frame2(1, 5, 2 * i + 1, GET + b"l") for i in range(100))
        for client in self.attack(8, PREFACE + NO_WINDOW + requests):
            self.expect_heads(client, 100)

    def test_unread_lists_of_models(self):
        """The proxy writes this response itself, and it has 1 MB."""
        self.edge.feed(*(routes(f"m{i}", ("m", "/", False, "n"), model=f"{i:0200}") for i in range(4000)))
        requests = b"".join(frame2(1, 5, 2 * i + 1, b"\x82\x86\x04\x0a/v1/models\x01\x01m") for i in range(128))
        client, = self.attack(1, PREFACE + NO_WINDOW + requests)
        self.expect_heads(client, 128)

    def test_requests_that_their_route_enlarges(self):
        rules = access(forward=("/" + "a" * 30000, "auth", "asleep", "GET", "", ""))
        self.edge.feed(routes("r", ("r", "/", False, "asleep", "/" + "a" * 30000, True), rules_of_access=rules),
                       frame(ON_DEMAND, b"b/asleep", b"1"))
        requests = b"".join(frame2(1, 5, 2 * i + 1, GET + b"r") for i in range(128))
        for client in self.attack(40, PREFACE + NO_WINDOW + requests):
            client.recv(1)

    def test_fields_that_http2_pods_only_announce(self):
        """A pod can have thousands of addresses or ports, and the proxy keeps a connection to each."""
        pod = self.enterContext(socket.create_server(("", 0)))
        self.edge.feed(backend("h", *((f"127.1.{i // 250}.{1 + i % 250}", pod.getsockname()[1]) for i in range(600))),
                       routes("h", ("h", "/", False, "h"), h2=True))
        upstreams = []
        for _ in range(600):
            self.ordinary.request("GET", "/", headers={"Host": "h"})
            upstreams.append(self.enterContext(pod.accept()[0]))
            received = b""
            while b"\1\5\0\0\0\1" not in received:
                received += upstreams[-1].recv(65536) or self.fail("closed")
            upstreams[-1].sendall(frame2(4, 0, 0) + frame2(1, 5, 1, b"\x89") + frame2(1, 0, 1, b"\x00\x01x\xff\x80\xff\x03a"))
            self.ordinary.getresponse().read()
        self.expect_shed(upstreams, 100)
        self.assertEqual(limits_reached(self.edge), {"memory"})

    def test_resets_that_the_client_provokes(self):
        """A window that overflows is a stream error, which frees the stream's slot without a RST_STREAM of the client."""
        client, = self.attack(1, PREFACE + NO_WINDOW + frame2(4, 1, 0) + frame2(1, 5, 1, GET + b"n"))
        with self.pods["n"].accept()[0] as upstream:
            upstream.settimeout(8)
            self.assertIn(b"GET /", upstream.recv(65536))
            client.sendall(frame2(8, 0, 1, struct.pack(">I", 0x7FFFFFFF)) * 2)
            self.assertEqual(upstream.recv(65536), b"")

    def test_unfinished_http1_heads(self):
        self.expect_shed(self.attack(2500, b"GET / HTTP/1.1\r\nHost: s\r\nX: " + b"a" * 30000), 500)

    def test_pipelined_requests_wait_until_responses_are_read(self):
        client, = self.attack(1, b"")
        client.settimeout(0.5)
        with self.assertRaises(TimeoutError):
            for _ in range(2000):
                client.sendall(b"GET / HTTP/1.1\r\nHost: none\r\n\r\n" * 1000)

    def test_unfinished_handshakes(self):
        # Announces 128 KiB and sends most of it, because current versions of OpenSSL allocate only what has arrived.
        parts = [b"\x01\x01\xff\xff" + bytes(16000), *[bytes(16000)] * 7]
        records = b"".join(b"\x16\x03\x01" + struct.pack(">H", len(part)) + part for part in parts)
        self.expect_shed(self.attack(700, records, self.edge.https), 100)

    def test_idle_tls_connections_keep_no_buffers(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        clients = []
        for _ in range(100):  # One at a time, because a new connection has little time for its first request.
            client = self.enterContext(context.wrap_socket(*self.attack(1, b"", self.edge.https)))
            clients.append(client)
            client.sendall(b"GET / HTTP/1.1\r\nHost: none\r\nX: " + b"a" * 30000 + b"\r\n\r\n")
            self.assertIn(b" 404 ", client.recv(65536))
        self.expect_shed(self.attack(1800, b"GET / HTTP/1.1\r\nHost: s\r\nX: " + b"a" * 30000), 100)
        self.assertFalse(any(map(is_reset, clients)))

    def test_unread_dns_replies(self):
        query = struct.pack(">HHHHHH", 1, 0x100, 1, 0, 0, 0) + name("a.x.svc.cluster.local") + struct.pack(">HH", 1, 1)
        self.expect_shed(self.attack(100, (struct.pack(">H", len(query)) + query) * 6, self.edge.port), 1)


if __name__ == "__main__":
    unittest.main()
