#!/usr/bin/env python3
"""Anonymous clients cannot choose expensive work on a TLS port, or keep the event loop from others (docs/reference/open-ports.md)."""

import contextlib
import functools
import os
import pathlib
import select
import signal
import socket
import ssl
import struct
import subprocess
import sys
import unittest

from hostile import ACCEPTED_GROUPS, GROUPS, hello, is_answered, survives_key_updates
from rig import (BEGIN, DOMAIN, END, ON_DEMAND, PROXY_PROTOCOL, Edge, access, backend, certificate, cidrs, frame, frame2, listen, make_certificate,
                 name, routes, start_api_proxy, text)

EXE = sys.argv.pop(1)
key_pair = functools.cache(make_certificate)  # Generating an RSA key takes seconds.
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame2(4, 0, 0)
GET = b"\x82\x86\x84\x01\x01"  # GET, http, /, and an authority of one letter
LARGE_FIELD = b"\x40\x01x\x7f\xbd\x1d" + b"a" * 3900  # becomes entry 62 of the HPACK table


def read_frame(reader):
    """Returns the type, stream and payload of an HTTP/2 frame."""
    head = reader.read(9)
    return head[3], int.from_bytes(head[5:], "big"), reader.read(int.from_bytes(head[:3], "big"))


@contextlib.contextmanager
def stopped(process):
    """Lets input pile up, which the process then finds in the order of its arrival."""
    process.send_signal(signal.SIGSTOP)
    os.waitpid(process.pid, os.WUNTRACED)
    yield
    process.send_signal(signal.SIGCONT)


def await_headers(reader):
    while read_frame(reader)[0] != 1:
        continue


class TlsPort:
    """The tests of every TLS port. `start` returns the port and process of a server with a certificate for "a"."""

    def connect(self, port, source="127.0.0.1"):
        return self.enterContext(socket.create_connection(("127.0.0.1", port), 60, (source, 0)))

    def handshake(self, port, version=ssl.TLSVersion.TLSv1_3):
        context = ssl._create_unverified_context()
        context.maximum_version = version
        return self.enterContext(context.wrap_socket(self.connect(port), server_hostname="a"))

    def test_only_cheap_groups_are_accepted(self):
        port, _ = self.start("ec")
        self.assertEqual(tuple(group for group in GROUPS if is_answered(port, hello("a", group))), ACCEPTED_GROUPS)
        self.assertFalse(is_answered(port, hello("a", "ffdhe8192", has_share=False)))

    def test_tls_1_2_has_no_dhe_and_no_renegotiation(self):
        port, _ = self.start("rsa:2048")
        self.assertTrue(is_answered(port, hello("a", suites=b"\xc0\x2f", versions=b"\3\3")))
        self.assertFalse(is_answered(port, hello("a", "ffdhe8192", suites=b"\x00\x9e\x00\x9f\xcc\xaa\x00\x33", versions=b"\3\3")))
        with subprocess.Popen(["openssl", "s_client", "-tls1_2", "-connect", f"127.0.0.1:{port}"], stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as client:
            os.write(client.stdin.fileno(), b"R\n")
            self.assertIn(b"no renegotiation", client.stderr.read())

    def test_key_updates_are_limited(self):
        port, _ = self.start("ec")
        self.assertTrue(survives_key_updates(port, 100))
        self.assertFalse(survives_key_updates(port, 200))

    def test_ordinary_clients_work_with_each_curve_of_a_certificate(self):
        for curve in "P-256", "P-384", "P-521":
            port, _ = self.start("ec", curve)
            for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
                self.handshake(port, version)

    def expect_to_wait(self, flood):
        self.assertLess(len(select.select(flood, [], [], 0)[0]), len(flood) * 3 / 4)

    def test_a_flood_of_hellos_does_not_delay_another_address(self):
        """The two addresses would share a bucket in a table of 1,024 with an unkeyed hash."""
        port, process = self.start("rsa:4096")
        flood, other = [self.connect(port, "127.0.0.2") for _ in range(self.FLOOD_COUNT)], self.connect(port, "127.0.1.83")
        self.handshake(port)  # The proxy accepts in order.
        with stopped(process):
            for link in *flood, other:
                link.sendall(hello("a"))
        self.assertEqual(other.recv(1), b"\x16")
        self.expect_other_work()
        self.expect_to_wait(flood)
        self.assertEqual({link.recv(1) for link in flood}, {b"\x16"})


class ApiPort(TlsPort, unittest.TestCase):
    FLOOD_COUNT = 125  # Only 128 connections may stay anonymous for 3 seconds, and a busy host takes longer.

    def start(self, *key):
        process, control, port = start_api_proxy(EXE, key_pair("a", *key))
        self.addCleanup(process.wait, 30)
        self.addCleanup(control.close)
        return port, process

    def expect_other_work(self):
        """This process serves nothing but its port."""


class IngressPort(TlsPort, unittest.TestCase):
    FLOOD_COUNT = 400

    def start(self, *key):
        self.edge = Edge(EXE)
        self.addCleanup(self.edge.close)
        self.pod = self.enterContext(listen())
        # A request for "p" takes long, because it searches the whole file for its user.
        self.edge.feed(frame(BEGIN), frame(DOMAIN, b"", text("cluster.local")), certificate("c", *key_pair("a", *key), "a"),
                       backend("a", self.pod.getsockname()), routes("a", ("a", "/", False, "a")),
                       routes("p", ("p", "/", False, "a"), rules_of_access=access(users="\n" * 200000)), frame(END))
        return self.edge.https, self.edge.process

    def expect_other_work(self):
        with socket.socket(type=socket.SOCK_DGRAM) as resolver:
            resolver.settimeout(60)
            query = struct.pack(">6H", 1, 256, 1, 0, 0, 0) + name("a.x.svc.cluster.local") + b"\0\1\0\1"
            resolver.sendto(query, ("127.0.0.1", self.edge.port))
            resolver.recv(512)

    def test_a_flood_of_hellos_does_not_delay_another_client_of_a_load_balancer(self):
        port, process = self.start("rsa:4096")
        self.edge.feed(frame(PROXY_PROTOCOL, b"", cidrs("127.0.0.9")[4:]))
        *flood, other = (self.connect(port, "127.0.0.9") for _ in range(400))
        self.handshake(port)
        with stopped(process):
            for link in *flood, other:
                link.sendall(b"PROXY TCP4 192.0.2.%d 192.0.2.9 5000 443\r\n" % (1 + (link is other)) + hello("a"))
        self.assertEqual(other.recv(1), b"\x16")
        self.expect_to_wait(flood)

    def test_a_flood_of_hellos_does_not_starve_the_accept_queue(self):
        """The kernel drops everyone's new connections while that queue is full."""
        port, process = self.start("rsa:4096")
        self.handshake(port)  # The proxy has enlarged the queue.
        # Emptying the queue takes about 0.1 s, or 0.6 s with one batch in each time slice. The flood has to last for a time
        # in between, but the speed of a signature differs by a factor of two between versions of OpenSSL. All of these
        # are CPU times, which a busy host does not stretch.
        clock = pathlib.Path(f"/proc/{process.pid}/schedstat")
        began_ns = int(clock.read_text(encoding="ascii").split()[0])
        for _ in range(20):
            self.assertTrue(is_answered(port, hello("a")))
        hello_s = (int(clock.read_text(encoding="ascii").split()[0]) - began_ns) / 20e9
        with stopped(process):
            flood = [self.connect(port, "127.0.0.2") for _ in range(int(0.5 / hello_s))]
            for link in flood:
                link.sendall(hello("a"))
            with open("/proc/sys/net/core/somaxconn", encoding="ascii") as limit:
                for _ in range(min(int(limit.read()), 4096) - 10):
                    socket.create_connection(("127.0.0.1", self.edge.http), 60, ("127.0.0.2", 0)).close()
            other = self.connect(self.edge.http, "127.0.0.3")
            other.sendall(b"GET / HTTP/1.1\r\nHost: none\r\n\r\n")
        self.assertIn(b" 404 ", other.recv(99))
        self.expect_to_wait(flood)

    def test_requests_that_continue_later_do_not_wait_for_those_of_another_address(self):
        """The proxy looks for a model in a later step. So it does for a pipelined request, or after an auth-url has responded."""
        port, process = self.start("rsa:4096")
        self.edge.feed(*(routes(host, (host, "/", False, "a"), owner=host, model="chat") for host in "mv"))
        requests, other = [self.connect(self.edge.http, "127.0.0.2") for _ in range(4)], self.connect(self.edge.http, "127.0.0.3")
        flood = [self.connect(port, "127.0.0.2") for _ in range(400)]
        self.handshake(port)
        with stopped(process):
            for link in requests:
                link.sendall(PREFACE + b"".join(frame2(1, 5, 2 * i + 1, GET + b"m") for i in range(128)))
            for link in flood:
                link.sendall(hello("a"))
            other.sendall(b"GET /v1/models HTTP/1.1\r\nHost: v\r\n\r\n" * 4)
        reader = self.enterContext(other.makefile("rb"))
        for _ in range(4):
            while b"HTTP/1.1 200 " not in (reader.readline() or self.fail("closed")):
                continue
        self.expect_to_wait(flood)

    def test_one_connection_gets_the_whole_time_of_its_address(self):
        """With one read in each time slice, the upload would outlast the flood."""
        port, process = self.start("rsa:4096")
        self.edge.feed(routes("m", ("m", "/", False, "a"), model="chat"))
        flood, other = [self.connect(port, "127.0.0.2") for _ in range(400)], self.connect(self.edge.http, "127.0.0.3")
        body = b'{"a":"%s","model":"none"}' % (b"a" * 4000000)
        request = b"POST / HTTP/1.1\r\nHost: m\r\nContent-Length: %d\r\n\r\n" % len(body) + body
        for _ in range(6):  # The proxy uses small reads while it holds this much.
            self.connect(self.edge.http, "127.0.0.2").sendall(request[:-20])
        self.handshake(port)
        with stopped(process):
            for link in flood:
                link.sendall(hello("a"))
        other.sendall(request)
        self.assertIn(b" 404 ", other.recv(99))
        self.expect_to_wait(flood)

    def expect_to_follow_the_flood(self, *table, field=b"", then=(), count=100):
        """The proxy continues a request without further input. It must still charge that to the request's address."""
        port, process = self.start("rsa:4096")
        self.edge.feed(*table)
        link, flood = self.connect(self.edge.http, "127.0.0.2"), [self.connect(port, "127.0.0.2") for _ in range(count)]
        self.handshake(port)
        with stopped(process):
            link.sendall(b"GET / HTTP/1.1\r\nHost: w\r\n%s\r\n" % field)
            for other in flood:
                other.sendall(hello("a"))
        flood[0].recv(1, socket.MSG_PEEK)
        self.edge.feed(*then)
        self.assertTrue(link.recv(1))
        self.assertGreater(len(select.select(flood, [], [], 0)[0]), len(flood) * 3 / 4)

    def test_held_requests_are_released_in_the_time_of_their_address(self):
        self.expect_to_follow_the_flood(routes("w", ("w", "/", False, "w")), frame(ON_DEMAND, b"b/w", b"1"),
                                        then=[backend("w", ("127.0.0.1", 1)), frame(ON_DEMAND, b"b/w")])

    def test_passwords_are_concluded_in_the_time_of_their_address(self):
        users = "a:$2y$08$7hhf24ZKy.kGe0hTzhDKSeVDISPsHwOBJ1.cCitbTFTw4LdbypWee\n"
        self.expect_to_follow_the_flood(routes("w", ("w", "/", False, "a"), rules_of_access=access(users=users)),
                                        field=b"Authorization: Basic YTpi\r\n")

    def test_requests_time_out_in_the_time_of_their_address(self):
        self.expect_to_follow_the_flood(routes("w", ("w", "/", False, "w"), silence_ms=1), frame(ON_DEMAND, b"b/w", b"1"), count=400)

    def flood_from_pod(self, request):
        """Sends the request while the pod at 127.0.0.2 has a backlog. Returns the clients of that backlog, and that of the request."""
        hostile = self.enterContext(socket.create_server(("127.0.0.2", 0), backlog=200))
        self.edge.feed(backend("h", hostile.getsockname()), routes("h", ("h", "/", False, "h")))
        *flood, other = (self.connect(self.edge.http) for _ in range(201))
        for link in flood:
            link.sendall(b"GET / HTTP/1.1\r\nHost: h\r\n\r\n")
        upstreams = [self.enterContext(hostile.accept()[0]) for _ in flood]
        for upstream in upstreams:
            upstream.recv(65536)
        with stopped(self.edge.process):
            for upstream in upstreams:
                upstream.sendall(b"HTTP/1.1 102\n\n" * 2000 + b"HTTP/1.1 204 X\r\n\r\n")
            other.sendall(request)
        return flood, other

    def test_refused_connections_are_handled_in_the_time_of_their_pod(self):
        self.start("ec")
        self.edge.feed(backend("w", ("127.0.0.2", 1)), routes("w", ("w", "/", False, "w")))
        flood, other = self.flood_from_pod(b"GET / HTTP/1.1\r\nHost: w\r\n\r\n")
        self.assertIn(b" 502 ", other.recv(99))
        self.assertGreater(len(select.select(flood, [], [], 0)[0]), len(flood) * 3 / 4)

    def test_http2_calls_are_handled_in_the_time_of_their_pod(self):
        self.start("ec")
        pod = self.enterContext(socket.create_server(("127.0.0.2", 0)))
        self.edge.feed(backend("w", pod.getsockname()), routes("w", ("w", "/", False, "w"), h2=True))
        # An earlier call opens the connection, because on a slow host the backlog outlasts the timeout for connecting.
        self.connect(self.edge.http).sendall(b"GET / HTTP/1.1\r\nHost: w\r\n\r\n")
        reader = self.enterContext(self.enterContext(pod.accept()[0]).makefile("rb"))
        self.assertEqual(reader.read(24)[:3], b"PRI")
        await_headers(reader)
        flood, _ = self.flood_from_pod(b"GET / HTTP/1.1\r\nHost: w\r\n\r\n")
        await_headers(reader)
        self.assertGreater(len(select.select(flood, [], [], 0)[0]), len(flood) * 3 / 4)

    def expect_pod_not_to_delay_another(self, is_http2, clients_count, response):
        self.start("ec")
        hostile = self.enterContext(socket.create_server(("127.0.0.2", 0), backlog=clients_count))
        self.edge.feed(backend("h", hostile.getsockname()), routes("h", ("h", "/", False, "h"), owner="h", h2=is_http2))
        *flood, other = (self.connect(self.edge.http) for _ in range(clients_count + 1))
        for link in *flood, other:
            link.sendall(b"GET / HTTP/1.1\r\nHost: %s\r\n\r\n" % (b"a" if link is other else b"h"))
        *upstreams, ordinary = (self.enterContext(pod.accept()[0]) for pod in [hostile] * (1 if is_http2 else clients_count) + [self.pod])
        for upstream in *upstreams, ordinary:
            upstream.recv(65536)
        with stopped(self.edge.process):
            for upstream in upstreams:
                upstream.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, len(response))
                upstream.sendall(response)
            ordinary.sendall(b"HTTP/1.1 204 X\r\n\r\n")
        self.assertIn(b" 204 ", other.recv(99))
        self.expect_other_work()
        self.expect_to_wait(flood)
        for link in flood:
            self.assertIn(b" 204 ", link.recv(99))

    def test_a_pod_that_floods_the_proxy_does_not_delay_another(self):
        self.expect_pod_not_to_delay_another(False, 200, b"HTTP/1.1 102\n\n" * 4000 + b"HTTP/1.1 204 X\r\n\r\n")

    def test_expensive_http2_responses_are_interrupted_and_resumed(self):
        """Each interim response has 31 KB in 22 bytes."""
        interim = [frame2(1, 4, 1, b"\x08\x03102" + (b"\xbe" if i else LARGE_FIELD) + b"\xbe" * 7) for i in range(12000)]
        self.expect_pod_not_to_delay_another(True, 1, frame2(4, 0, 0) + b"".join(interim) + frame2(1, 5, 1, b"\x89"))

    def test_expensive_http2_requests_are_interrupted_and_resumed(self):
        port, _ = self.start("ec")
        login = b"\x57\x0aBasic YTpi"  # An authorization field, which becomes entry 62 of the HPACK table.
        for link in self.connect(self.edge.http), self.handshake(port):
            heads = [frame2(1, 5, 2 * i + 1, GET + b"p" + (b"\xbe" if i else login)) for i in range(120)]
            link.sendall(PREFACE + b"".join(heads) + frame2(6, 0, 0, bytes(8)))
            reader, streams = self.enterContext(link.makefile("rb")), []
            while len(streams) < len(heads) + 1:
                kind, stream, _ = read_frame(reader)
                streams += [stream] if kind in (1, 6) else []
            self.assertEqual(sorted(streams), [0, *range(1, 240, 2)])
            # nghttp2 sends the reply to a PING first, unless the proxy has stopped reading before it.
            self.assertNotEqual(streams[0], 0)

    def test_small_http2_data_frames_are_interrupted_and_resumed(self):
        """Each frame of 10 bytes causes a write to a pod."""
        _, process = self.start("ec")
        link, count, size = self.connect(self.edge.http), 125, 48
        link.sendall(PREFACE + b"".join(frame2(1, 4, 2 * i + 1, GET + b"a") for i in range(count)))
        upstreams = [self.enterContext(self.pod.accept()[0]) for _ in range(count)]
        for upstream in upstreams:
            upstream.recv(65536)
        with stopped(process):
            link.sendall(frame2(1, 5, 2 * count + 1, GET + b"n") + b"".join(frame2(0, 0, 2 * i + 1, b"x") for i in range(count)) * size +
                         frame2(6, 0, 0, bytes(8)))
        reader = self.enterContext(link.makefile("rb"))
        while (kind := read_frame(reader)[0]) not in (1, 6):
            continue
        self.assertEqual(kind, 1)  # The response precedes the reply to the PING.
        for upstream in upstreams:
            self.assertEqual(upstream.recv(6 * size, socket.MSG_WAITALL), b"1\r\nx\r\n" * size)

    def test_http2_trailers_have_the_limit_of_a_head(self):
        self.start("ec")
        link = self.connect(self.edge.http)
        link.sendall(PREFACE + frame2(1, 4, 1, GET + b"a" + LARGE_FIELD) + frame2(1, 5, 1, b"\xbe") +
                     frame2(1, 4, 3, GET + b"a") + frame2(1, 5, 3, b"\xbe" * 16000))
        link.settimeout(20)
        reader = self.enterContext(link.makefile("rb"))
        while (reply := read_frame(reader))[0] != 3:
            continue
        self.assertEqual(reply[1], 3)


unittest.main()
