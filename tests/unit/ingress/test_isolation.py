#!/usr/bin/env python3
"""While anonymous clients hold requests open in any state, another namespace's site keeps responding.

The attacker uses the same address as the site's clients, so that only the namespace tells them apart.
"""

import contextlib
import os
import resource
import socket
import ssl
import struct
import sys
import threading
import unittest

from access_rig import Pod, ask, basic
from rig import (BEGIN, END, LIMIT, ON_DEMAND, PEERS, PROXY_PROTOCOL, TRUSTED_PROXIES, Edge, access, backend, certificate, cidrs, frame, frame2,
                 limits_reached, listen, make_certificate, routes, sized)

EXE = sys.argv.pop(1)
SLOTS = 160
FILES = (256 + 2 * SLOTS) * 4 // 3  # A quarter is for DNS.
CERTIFICATE = make_certificate("site")
SLOW_USERS = "ann:$2y$12$7hhf24ZKy.kGe0hTzhDKSeVDISPsHwOBJ1.cCitbTFTw4LdbypWee\n"
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame2(4, 0, 0, struct.pack(">HI", 4, 0)) + frame2(4, 1, 0)  # No stream has a window.
END_STREAM, END_HEADERS = 1, 4
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE


def get(host, *fields):
    return "\r\n".join([f"GET / HTTP/1.1\r\nHost: {host}", *fields, "\r\n"]).encode()


def upload(host, size):
    """Returns the start of a JSON body whose model never comes."""
    return f'POST / HTTP/1.1\r\nHost: {host}\r\nContent-Length: 7300000\r\n\r\n{{"a":"'.encode() + b"a" * size


def streams(host, count, flags=END_STREAM | END_HEADERS, fields=b""):
    head = b"\x82\x86\x84\x01" + bytes([len(host)]) + host.encode() + fields  # GET, http, / and the authority.
    return PREFACE + b"".join(frame2(1, flags, 2 * i + 1, head) for i in range(count))


def client_hello():
    hello = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        TLS.wrap_bio(ssl.MemoryBIO(), hello).do_handshake()
    return hello.read()


def serve(listener, response, kept):
    """Responds to the first request of each connection, and never closes one."""

    def respond(connection):
        with contextlib.suppress(OSError):
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 32768)
            received = connection.recv(65536)
            while received.startswith(b"PRI") and b"\1\5\0\0\0\1" not in received:  # Until the head of stream 1.
                received += connection.recv(65536) or b"\1\5\0\0\0\1"
            connection.sendall(response)

    with contextlib.suppress(OSError):
        while True:
            kept.append(listener.accept()[0])
            threading.Thread(target=respond, args=(kept[-1],), daemon=True).start()


class Isolation(unittest.TestCase):
    def start(self, *frames, files_max=FILES):
        self.edge = Edge(EXE, files_max)
        self.addCleanup(self.edge.close)
        self.site = Pod("site")
        for cleanup in self.site.server_close, self.site.shutdown, self.site.release.set:
            self.addCleanup(cleanup)
        self.mute = self.enterContext(listen()).getsockname()
        self.edge.feed(frame(BEGIN), backend("site", self.site.server_address), backend("mute", self.mute),
                       routes("site/web", ("site", "/", False, "site"), owner="site"), certificate("c", *CERTIFICATE, "site", owner="site"),
                       *frames, frame(END))
        self.assertEqual(ask(self.edge.http, Host="site")[0], 200)

    def route(self, to="mute", host="a", **options):
        return routes(f"{host}/web", (host, "/", False, to), owner=host, **options)

    def pod(self, response, ip="127.0.0.1"):
        listener, kept = self.enterContext(socket.create_server((ip, 0), backlog=FILES)), []
        thread = threading.Thread(target=serve, args=(listener, response, kept), daemon=True)
        thread.start()
        self.addCleanup(lambda: (listener.shutdown(socket.SHUT_RDWR), thread.join(), [connection.close() for connection in kept]))
        return listener.getsockname()

    def connect(self, data, port=None, source="127.0.0.1"):
        client = self.enterContext(socket.socket())
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.settimeout(30)
        client.bind((source, 0))
        client.connect(("127.0.0.1", port or self.edge.http))
        with contextlib.suppress(ConnectionError):
            client.sendall(data)
        return client

    def expect_http2_response(self, client):
        with client.makefile("rb") as frames:
            while (head := frames.read(9))[3] != 1:
                frames.read(int.from_bytes(head[:3], "big"))
            self.assertEqual(frames.read(1), b"\x88")  # Status 200.

    def expect_site_to_respond(self):
        self.assertEqual(ask(self.edge.http, Host="site", body=bytes(20000)), (200, "site 20000 None"))
        self.expect_http2_response(self.connect(streams("site", 1)))
        with TLS.wrap_socket(self.connect(b"", self.edge.https), server_hostname="site") as client:
            client.sendall(get("site"))
            self.assertIn(b" 200 ", client.recv(4096))

    def withstand(self, *requests, count=FILES, secure=False, then=lambda client: None):
        """Sends each request on `count` connections. The site's open requests must survive that, and new ones must succeed."""
        open_http1 = self.connect(b"GET /held HTTP/1.1\r\nHost: site\r\n\r\n")
        open_http2 = self.connect(PREFACE + frame2(1, END_STREAM | END_HEADERS, 1, b"\x82\x86\x04\x05/held\x01\x04site"))
        for _ in range(2):
            self.assertTrue(self.site.holding.acquire(timeout=30))
        for number, request in enumerate(requests * count):
            data = request(number) if callable(request) else request
            client = self.connect(data, self.edge.https if secure else None)
            with contextlib.suppress(ConnectionError):
                if data.startswith(PREFACE):
                    client.recv(1)  # The proxy has opened the streams.
                then(client)
            if number % 8 == 7:  # This also keeps the connections that the proxy has not read below the listener's reserve.
                self.assertEqual(ask(self.edge.http, Host="site")[0], 200)
        self.expect_site_to_respond()
        if self.edge.files_max is not None:
            self.assertLess(len(os.listdir(f"/proc/{self.edge.process.pid}/fd")), 2 * SLOTS + 32)
        self.site.release.set()
        self.assertIn(b" 200 ", open_http1.recv(4096))
        self.expect_http2_response(open_http2)

    # ---- Requests that have not been routed

    def test_silent_connections_and_partial_heads(self):
        self.start()
        self.withstand(b"", get("site")[:-2])
        self.assertEqual(limits_reached(self.edge), {"slots"})

    def test_partial_proxy_headers(self):
        self.start(frame(PROXY_PROTOCOL, b"", cidrs("127.0.0.9")[4:]))
        self.withstand(b"", then=lambda _: self.connect(b"PROXY TCP4", source="127.0.0.9"))

    def test_partial_handshakes(self):
        self.start()
        self.withstand(client_hello(), count=2 * SLOTS, secure=True)

    def test_idle_connections(self):
        self.start()
        self.withstand(get("none"), PREFACE)

    def test_partial_http2_heads(self):
        self.start()
        self.withstand(streams("site", 1, flags=0))

    def test_unread_errors(self):
        self.start()
        self.withstand(streams("none", 8), get("none") * 20)

    def test_the_streams_of_a_connection_displace_only_each_other(self):
        self.start()
        slow = self.connect(get("site")[:-2])
        self.withstand(streams("none", 128), count=16)
        slow.sendall(b"\r\n")
        self.assertIn(b" 200 ", slow.recv(4096))

    def test_rejected_connections_that_stay_open(self):
        self.start()
        self.withstand(b"\0")

    def test_idle_connections_to_pods(self):
        self.withstand_idle_pods(False, b"HTTP/1.1 204 X\r\n\r\n")

    def test_idle_connections_to_http2_pods(self):
        self.withstand_idle_pods(True, frame2(4, 0, 0) + frame2(1, END_STREAM | END_HEADERS, 1, b"\x89"))

    def withstand_idle_pods(self, is_http2, response):
        """The proxy would keep a connection to each of these pods."""
        self.start(self.route("many", h2=is_http2))
        _, port = self.pod(response, "")
        pods = [(f"127.1.{i // 250}.{1 + i % 250}", port) for i in range(FILES)]
        self.edge.feed(backend("many", *pods))
        self.withstand(get("a"), then=lambda client: (client.recv(99), client.close()))

    # ---- Requests of another namespace

    def test_waiting_for_the_model(self):
        self.start(self.route(model="chat"))
        self.withstand(streams("a", 8, END_HEADERS), upload("a", 1))

    def test_waiting_for_an_auth_url(self):
        self.start(self.route(rules_of_access=access(forward=("/auth", "auth", "mute", "GET", "", ""))))
        self.withstand(streams("a", 8), get("a"))

    def test_waiting_for_a_password_check(self):
        self.start(self.route(rules_of_access=access(users=SLOW_USERS)))
        self.withstand(lambda number: get("a", "Authorization: " + basic(f"ann:{number}")))

    def test_waiting_for_a_pod_to_start(self):
        self.start(self.route("asleep"), frame(ON_DEMAND, b"b/asleep", b"1"))
        self.withstand(streams("a", 8), get("a"))

    def test_waiting_under_a_concurrency_limit(self):
        self.start(self.route())
        peers = sized(b"\xff" * 12 + b"k" * 32) + struct.pack(">IHB", 0x7F000001, self.edge.port, 0)
        self.edge.feed(frame(PEERS, b"", peers), frame(LIMIT, b"mute", struct.pack(">I", 1)))
        self.withstand(streams("a", 8), get("a"))

    def test_waiting_for_a_connection(self):
        full = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0)).getsockname()
        self.enterContext(socket.create_connection(full))
        self.start(backend("full", full), self.route("full"))
        self.withstand(streams("a", 8), get("a"))

    def test_waiting_for_a_response_or_a_body(self):
        self.start(self.route())
        self.withstand(streams("a", 8), get("a"), upload("a", 1))

    def test_waiting_for_an_http2_pod(self):
        self.start(self.route(h2=True))
        self.withstand(streams("a", 8), get("a"))

    def test_streams_that_are_reset(self):
        self.start(self.route())
        self.withstand(streams("a", 8) + b"".join(frame2(3, 0, stream, bytes(4)) for stream in range(1, 15, 2)))

    def test_unread_responses(self):
        self.start(self.route("large"))
        self.edge.feed(backend("large", self.pod(b"HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n" + bytes(1000000))))
        self.withstand(streams("a", 8), get("a"))

    def test_unread_rejections(self):
        self.start(self.route(rules_of_access=access(users=SLOW_USERS)), self.route(host="b", redirects=True))
        self.withstand(streams("a", 8), streams("b", 8, END_HEADERS), get("b", "Connection: close"))

    def test_upgraded_connections(self):
        self.start(self.route("ws"))
        self.edge.feed(backend("ws", self.pod(b"HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: ws\r\n\r\n")))
        self.withstand(get("a", "Connection: Upgrade", "Upgrade: ws"))

    def test_upgraded_connections_that_only_the_client_closes(self):
        self.start(self.route("ws"))
        self.edge.feed(backend("ws", self.pod(b"HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: ws\r\n\r\n")))
        self.withstand(get("a", "Connection: Upgrade", "Upgrade: ws"), then=lambda client: (client.recv(999), client.close()))

    def test_mirrored_requests(self):
        """The copies yield to the requests of their own namespace too."""
        self.start(self.route("site"), routes("a/copy", ("a", "/", False, "mute"), owner="a", canary=(100, 100, "", "", ""), mirrors=True))
        self.withstand(get("a"), then=lambda client: self.assertIn(b" 200 ", client.recv(999)))

    def test_many_namespaces_at_once(self):
        hosts = "abcdefghijkl"
        self.start(*(self.route(host=host, model="chat") for host in hosts))
        self.withstand(*(streams(host, 8, END_HEADERS) for host in hosts), count=16)

    # ---- Memory

    def test_bodies_that_fill_the_memory(self):
        self.start(self.route(model="chat"), self.route("asleep", host="b"), frame(ON_DEMAND, b"b/asleep", b"1"), files_max=None)
        self.withstand(upload("a", 60000), upload("b", 60000), get("site", "X: " + "a" * 30000)[:-2], count=600)

    def test_http2_bodies_that_fill_the_memory(self):
        self.start(self.route(model="chat"), self.route("asleep", host="b"), frame(ON_DEMAND, b"b/asleep", b"1"), files_max=None)
        bodies = b"".join(frame2(0, 0, stream, b" " * 16000) * 4 for stream in range(1, 16, 2))
        self.withstand(*(streams(host, 8, END_HEADERS) + bodies for host in "ab"), count=80)

    def test_small_requests_do_not_displace_a_larger_one_of_another_namespace(self):
        self.start(self.route(model="chat"), self.route("site", host="b", model="chat"), files_max=None)
        body = b'{"a":"%s","model":"chat"}' % (b"a" * 3000000)
        larger = self.connect(b"POST /v1/completions HTTP/1.1\r\nHost: b\r\nContent-Length: %d\r\n\r\n" % len(body) + body[:-20])
        self.withstand(upload("a", 100000), count=600)
        larger.sendall(body[-20:])
        self.assertIn(b" 200 ", larger.recv(4096))

    # ---- Clients of one namespace

    def test_an_address_does_not_lock_others_out_of_a_namespace(self):
        self.start(routes("site/slow", ("slow", "/", False, "mute"), owner="site"), frame(TRUSTED_PROXIES, b"", cidrs("127.0.0.9")[4:]))
        for _ in range(SLOTS):
            self.connect(get("slow", "X-Forwarded-For: 10.0.0.1"), source="127.0.0.9")
            ask(self.edge.http, Host="none")
        self.assertEqual(ask(self.edge.http, source="127.0.0.9", Host="site", X_Forwarded_For="10.0.0.1")[0], 503)
        self.assertEqual(ask(self.edge.http, source="127.0.0.9", Host="site", X_Forwarded_For="10.0.0.2")[0], 200)

    def test_unread_rejections_of_keys_do_not_lock_out_a_valid_one_from_the_same_address(self):
        self.start(self.route("site", rules_of_access=access(users="Bearer:{PLAIN}key\n")))
        for _ in range(SLOTS):
            with contextlib.suppress(ConnectionError):
                self.connect(streams("a", 2)).recv(1)
        self.assertEqual(ask(self.edge.http, Host="a", Authorization="Bearer key")[0], 200)

    def test_small_requests_do_not_displace_a_larger_one_of_another_address(self):
        self.start(self.route("site", model="chat"), files_max=None)
        body = b'{"a":"%s","model":"chat"}' % (b"a" * 3000000)
        larger = self.connect(b"POST /v1/completions HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n" % len(body) + body[:-20], source="127.0.0.2")
        self.withstand(upload("a", 100000), count=600)
        larger.sendall(body[-20:])
        self.assertIn(b" 200 ", larger.recv(4096))

    def test_canceled_requests_do_not_end_those_of_others_to_an_http2_pod(self):
        """The pod allows one stream, so the canceled requests stay in the proxy's queue."""
        pod = self.enterContext(listen())
        self.start(backend("one", pod.getsockname()), self.route("one", h2=True))
        other = self.connect(get("a"), source="127.0.0.2")
        upstream = self.enterContext(pod.accept()[0])
        upstream.sendall(frame2(4, 0, 0, struct.pack(">HI", 3, 1)))
        received = b""
        while frame2(4, 1, 0) not in received or b"\1\5\0\0\0\1" not in received:  # Until it has the head of stream 1.
            received += upstream.recv(65536) or self.fail("closed")
        for _ in range(60):
            with self.connect(get("a", "X: " + "a" * 30000)):
                self.assertEqual(ask(self.edge.http, Host="site")[0], 200)
        upstream.sendall(frame2(1, END_STREAM | END_HEADERS, 1, b"\x89"))
        self.assertIn(b" 204 ", other.recv(99))

    def test_an_address_does_not_displace_the_new_connection_of_another(self):
        self.start()
        slow = self.connect(get("site")[:-2], source="127.0.0.2")
        self.withstand(b"", count=2 * SLOTS)
        slow.sendall(b"\r\n")
        self.assertIn(b" 200 ", slow.recv(4096))


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    unittest.main()
