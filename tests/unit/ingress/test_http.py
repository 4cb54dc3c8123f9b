#!/usr/bin/env python3
"""The HTTP side of the ingress proxy: routes, bodies, upgrades, failures of clients and pods."""

import collections
import contextlib
import ctypes
import fcntl
import http.client
import http.server
import resource
import select
import socket
import socketserver
import ssl
import struct
import subprocess
import sys
import tempfile
import termios
import threading
import time
import unittest

from rig import BEGIN, CHALLENGE, DOMAIN, END, TLS_HOSTS, TRUSTED_PROXIES, Edge, backend, certificate, counts, frame, frame2, make_certificate, routes, text

EXE = sys.argv.pop(1)


class Pod(http.server.ThreadingHTTPServer):
    """Responds with its name and a summary of the request."""

    daemon_threads = True
    request_queue_size = 128

    def __init__(self, name):
        self.name = name
        self.requests, self.status = 0, 200
        self.holding, self.release = threading.Event(), threading.Event()
        super().__init__(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    @property
    def address(self):
        return self.server_address

    def handle_error(self, request, client_address):
        """Ignores errors, because the proxy closes connections that it no longer needs."""


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *arguments):
        """Suppresses the request log."""

    def body(self):
        if self.headers.get("Transfer-Encoding") != "chunked":
            return self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size)
            self.rfile.readline()
        self.rfile.readline()
        return body

    def do_GET(self):
        self.server.requests += 1
        if self.path == "/socket":
            self.upgrade()
            return
        if self.path == "/slow":
            time.sleep(0.5)
        if self.path == "/held":
            self.server.holding.set()
            self.server.release.wait()
        if self.server.status is None:
            self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nno chunk\r\n")
            return
        if self.path == "/none":
            self.send_response(204)
            self.end_headers()
            return
        body = f"{self.server.name} {self.path} {len(self.body())} {self.headers.get('X-Forwarded-For')}".encode()
        self.send_response(self.server.status)
        if self.path == "/chunked":
            self.send_header("Transfer-Encoding", "chunked")
            self.end_headers()
            for byte in body:
                self.wfile.write(b"1\r\n" + bytes([byte]) + b"\r\n")
            self.wfile.write(b"0\r\n\r\n")
            return
        if self.path == "/old":
            self.end_headers()
            self.wfile.write(body)
            self.close_connection = True
            return
        body += b"x" * int(self.headers.get("X-Size", 0))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_POST = do_PUT = do_HEAD = do_GET

    def upgrade(self):
        """Echoes everything that it receives."""
        self.send_response(101)
        self.send_header("Connection", "Upgrade")
        self.send_header("Upgrade", self.headers["Upgrade"])
        self.end_headers()
        self.wfile.flush()
        while data := self.connection.recv(4096):
            self.connection.sendall(data)
        self.close_connection = True


class Grpc(socketserver.ThreadingTCPServer):
    """An HTTP/2-only server. Responds to each complete call with its size, and reports success in the trailers."""

    daemon_threads = allow_reuse_address = True

    def __init__(self):
        self.connections = 0
        super().__init__(("127.0.0.1", 0), GrpcHandler)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, request, client_address):
        """Ignores errors, because the proxy closes connections that it no longer needs."""


class GrpcHandler(socketserver.StreamRequestHandler):
    def handle(self):
        self.server.connections += 1
        sizes = collections.Counter()
        assert self.rfile.read(24) == b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
        self.wfile.write(frame2(4, 0, 0))
        while head := self.rfile.read(9):
            size, kind, flags, stream = int.from_bytes(head[:3], "big"), head[3], head[4], int.from_bytes(head[5:], "big")
            payload = self.rfile.read(size)
            if kind == 4 and not flags & 1:
                self.wfile.write(frame2(4, 1, 0))
            elif kind == 0:
                sizes[stream] += size
                window = size.to_bytes(4, "big")
                self.wfile.write(frame2(8, 0, 0, window) + frame2(8, 0, stream, window) if size else b"")
            if kind in (0, 1) and flags & 1:
                self.wfile.write(frame2(1, 4, stream, b"\x88") + frame2(0, 0, stream, str(sizes[stream]).encode()) +
                                 frame2(1, 5, stream, b"\0\x0bgrpc-status\x010"))


def drop_packets(connection):
    """Makes the kernel ignore the connection's peer, with a socket filter that returns 0."""
    attach_filter, program = 26, ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
    connection.setsockopt(socket.SOL_SOCKET, attach_filter, struct.pack("HP", 1, ctypes.addressof(program)))


class Http(unittest.TestCase):
    def setUp(self):
        self.edge = Edge(EXE)
        self.pods = [Pod("one"), Pod("two")]

    def tearDown(self):
        self.edge.close()
        for pod in self.pods:
            pod.shutdown()
            pod.server_close()

    def feed(self, *frames):
        self.edge.feed(frame(BEGIN), frame(DOMAIN, b"", text("cluster.local")), *frames, frame(END))

    def feed_web(self, **options):
        self.feed(backend("web", *(pod.address for pod in self.pods)),
                  routes("default/web", ("", "/", False, "web"), **options))

    def ask(self, path="/", method="GET", body=None, **headers):
        client = http.client.HTTPConnection("127.0.0.1", self.edge.http, timeout=30)
        try:
            client.request(method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})
            answer = client.getresponse()
            return answer.status, answer.read().decode()
        finally:
            client.close()

    def raw(self, data, port=None):
        """Returns everything that the proxy sends until it closes the connection."""
        with socket.create_connection(("127.0.0.1", port or self.edge.http), 10) as client:
            client.sendall(data)
            answer = b""
            while piece := client.recv(65536):
                answer += piece
            return answer

    def test_routes(self):
        one, two = self.pods
        self.feed(backend("one", one.address), backend("two", two.address),
                  routes("a", ("shop.example", "/", False, "one"), ("shop.example", "/api", False, "two"),
                         ("shop.example", "/strip", False, "one", "/", False), ("shop.example", "/none", False, "nobody")))
        self.assertEqual(self.ask("/a?b", Host="shop.example"), (200, "one /a?b 0 127.0.0.1"))
        self.assertEqual(self.ask("/api/x", Host="SHOP.example:80")[1], "two /api/x 0 127.0.0.1")
        self.assertEqual(self.ask("/strip/x?y", Host="shop.example")[1], "one /x?y 0 127.0.0.1")
        self.assertEqual(self.ask("/./%61pi//x", Host="shop.example")[1], "two /./%61pi//x 0 127.0.0.1")
        self.assertEqual(self.ask("/%73trip//x?y", Host="shop.example")[1], "one /x?y 0 127.0.0.1")
        self.assertEqual(self.ask("/none", Host="shop.example")[0], 503)
        self.assertEqual(self.ask("/", Host="other.example")[0], 404)

    def test_canary(self):
        one, two = self.pods

        def feed(weight, *canaries):
            self.feed(backend("one", one.address), backend("two", *canaries),
                      routes("a", ("", "/", False, "one"), ("", "/old", False, "one", "/", False)),
                      routes("b", ("", "/", False, "two"), ("", "/new", False, "two"),
                             canary=(100, weight, "X-Canary", "", "version")))

        def share(**headers):
            return sum(self.ask(**headers)[1].startswith("two ") for _ in range(300))

        feed(20, two.address)
        self.assertTrue(25 <= share() <= 100, "20% of 300 are 60, with a deviation of 7")
        self.assertEqual(share(Cookie="version=always"), 300)
        self.assertEqual(share(Cookie="version=never"), 0)
        self.assertIn(share(Cookie="version=of-a-user"), (0, 300))
        self.assertEqual(self.ask("/x", **{"X-Canary": "always", "Cookie": "version=never"})[1], "two /x 0 127.0.0.1")
        self.assertEqual(self.ask("/new", **{"X-Canary": "never"})[1], "one /new 0 127.0.0.1")
        feed(100, two.address)
        self.assertEqual(share(), 300)
        self.assertEqual(self.ask("/old/x")[1], "one /x 0 127.0.0.1")  # has no canary
        feed(100)
        self.assertEqual(share(), 0, "without pods it takes no requests")
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            feed(100, closed.getsockname())
            self.assertEqual(self.ask("/")[1], "one / 0 127.0.0.1")

    def test_mirror(self):
        one, two = self.pods
        canary = routes("b", ("", "/", False, "two"), canary=(100, 100, "", "", ""), mirrors=True)

        def await_copies(count):
            deadline = time.monotonic() + 10
            while two.requests != count:
                self.assertLess(time.monotonic(), deadline, two.requests)
                time.sleep(0.01)

        self.feed(backend("one", one.address), backend("two", two.address), routes("a", ("", "/", False, "one")), canary)
        for _ in range(20):
            self.assertEqual(self.ask("/x")[1], "one /x 0 127.0.0.1")
        await_copies(20)
        self.assertEqual(self.ask("/x", "POST", b"a" * 1000)[1], "one /x 1000 127.0.0.1")
        self.ask("/slow", "HEAD")
        await_copies(22)
        self.assertEqual(self.ask("/x", "POST", b"a" * 100000)[0], 200)  # too large to buffer
        with socket.socket() as mute:
            mute.bind(("127.0.0.1", 0))
            mute.listen()
            self.feed(backend("one", one.address), backend("two", mute.getsockname()), routes("a", ("", "/", False, "one")), canary)
            for _ in range(400):  # No response waits for its copy.
                self.assertEqual(self.ask("/x")[0], 200)
        self.assertEqual(two.requests, 22)

    def test_bodies(self):
        self.feed_web(body_max=1 << 20)
        for path in ("/", "/chunked", "/old"):
            for size in (0, 1, 100_000):
                status, answer = self.ask(path, "POST", b"x" * size)
                self.assertEqual((status, answer.split()[1:3]), (200, [path, str(size)]))
        status, answer = self.ask("/", "POST", iter([b"ab", b"c" * 70000]))
        self.assertEqual((status, answer.split()[2]), (200, "70002"))
        self.assertEqual(len(self.ask("/", X_Size="3000000")[1]) // 1000, 3000)
        self.assertEqual(self.ask("/", "HEAD"), (200, ""))
        self.assertEqual(self.ask("/", "POST", b"x" * (1 << 20) + b"x")[0], 413)

    def test_keeps_connections(self):
        self.feed_web()
        client = http.client.HTTPConnection("127.0.0.1", self.edge.http, timeout=10)
        for number in range(50):
            client.request("GET", f"/{number}")
            self.assertIn(f"/{number} ", client.getresponse().read().decode())
        client.close()
        # Requests that are pipelined in one packet get their responses in order.
        answer = self.raw(b"GET /a HTTP/1.1\r\nHost: a\r\n\r\n" * 999 + b"GET /a HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
        self.assertEqual(answer.count(b"HTTP/1.1 200"), 1000)
        self.feed()
        answer = self.raw(b"GET /a HTTP/1.1\r\nHost: a\r\n\r\n" * 999 + b"GET /a HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
        self.assertEqual(answer.count(b"HTTP/1.1 404"), 1000)

    def test_smuggling(self):
        self.feed_web()
        self.assertEqual(self.ask()[0], 200)
        for head, status in (
                (b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 400),
                (b"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding : chunked\r\n\r\n0\r\n\r\n", 400),
                (b"GET / HTTP/1.1\nHost: a\n\n", 400),
                (b"GET / HTTP/1.1\r\nHost: a\r\nX: 1\r\n 2\r\n\r\n", 400),
                (b"GET / HTTP/1.1\r\nHost: a\r\nX: " + b"y" * 40000 + b"\r\n\r\n", 431),
                (b"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1;a\r\nx\r\n0\r\n\r\n", 400)):
            self.assertIn(f"HTTP/1.1 {status} ".encode(), self.raw(head), head)

    def test_upgrade_outlives_a_replaced_process(self):
        self.feed_web()
        with socket.create_connection(("127.0.0.1", self.edge.http), 10) as client:
            client.sendall(b"GET /socket HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\nfirst")
            reader = client.makefile("rb")
            self.assertIn(b"101", reader.readline())
            while reader.readline() != b"\r\n":
                pass
            self.assertEqual(reader.read(5), b"first")
            old = self.edge.replace()
            self.feed_web()
            self.assertEqual(self.ask()[0], 200)
            client.sendall(b"second")
            self.assertEqual(reader.read(6), b"second")
            self.assertIsNone(old.poll())
            reader.close()
        old.wait(10)

    def connect(self, stack):
        """Returns a client that has received a response. Its connection stays open until the stack is closed."""
        client = stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.edge.http, timeout=10)))
        client.request("GET", "/none")
        self.assertEqual(client.getresponse().read(), b"")
        return client

    def test_a_replaced_process_ends_with_its_last_request(self):
        pod = self.pods[0]
        self.feed(backend("web", pod.address), routes("a", ("", "/", False, "web")))
        with contextlib.ExitStack() as stack:
            idle, busy = self.connect(stack), self.connect(stack)
            agent = stack.enter_context(self.edge.agent.dup())
            hangup = select.poll()
            hangup.register(agent, 0)
            busy.request("GET", "/held")
            self.assertTrue(pod.holding.wait(30))
            old = self.edge.replace()
            self.assertEqual(hangup.poll(0), [])
            pod.release.set()
            self.assertEqual(busy.getresponse().status, 200)
            self.assertEqual(idle.sock.recv(1), b"")
        old.wait(10)

    def test_a_slow_reader_gets_all_from_a_replaced_process(self):
        self.feed_web()
        with socket.socket() as client:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)  # keeps the sender's buffer small, too
            client.settimeout(10)
            client.connect(("127.0.0.1", self.edge.http))
            client.sendall(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nX-Size: 250000\r\n\r\n")
            answer = client.recv(1)
            old = self.edge.replace()
            time.sleep(4)  # longer than a connection lingers
            while piece := client.recv(65536):
                answer += piece
            self.assertGreater(len(answer), 250000)
        old.wait(10)

    def test_idle_connections_of_http2_make_room(self):
        self.edge.close()
        self.edge = Edge(EXE, files_max=(256 + 2 * 140) * 4 // 3)  # A quarter is for DNS.
        self.feed_web()
        with contextlib.ExitStack() as stack:
            for _ in range(140):
                client = stack.enter_context(socket.create_connection(("127.0.0.1", self.edge.http), 10))
                client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame2(4, 0, 0))
                client.recv(1)
            self.assertIn(b" /x 0 ", self.curl("/x"))

    def test_idle_clients_make_room(self):
        """This test also runs against the release binary, which has a seccomp filter."""
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        self.edge.close()
        self.edge = Edge(EXE, files_max=(256 + 2 * 500) * 4 // 3)
        self.feed_web()
        with contextlib.ExitStack() as stack:
            clients = [self.connect(stack) for _ in range(499)]  # The idle connections to both pods take a slot too.
            self.assertEqual(clients[0].sock.recv(1), b"")
            for client in (clients[1], clients[-1]):
                client.request("GET", "/")
                self.assertEqual(client.getresponse().status, 200)

    def test_a_pod_that_fails_at_once_gets_few_requests(self):
        good, broken = self.pods
        self.feed(backend("web", good.address), routes("a", ("", "/", False, "web")))
        with contextlib.ExitStack() as stack:
            stack.callback(good.release.set)
            self.connect(stack).request("GET", "/held")  # The broken pod thus always has the fewest open requests.
            self.assertTrue(good.holding.wait(30))
            broken.status = 500
            self.feed_web()
            self.assertIn([self.ask(method="POST")[0] for _ in range(96)].count(500), range(5, 11))
            good.status = 503
            self.assertLessEqual({self.ask()[0] for _ in range(20)}, {500, 503})
            good.status = broken.status = 200
            self.assertIn("two", {self.ask()[1].split()[0] for _ in range(17)})

    def test_a_request_that_every_pod_drops_takes_none_out_of_service(self):
        def serve(server, name):
            with contextlib.suppress(OSError):
                while True:
                    with server.accept()[0] as client:
                        if b"/drop" not in client.recv(4096):
                            client.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 1\r\n\r\n%d" % name)

        servers = [self.enterContext(socket.create_server(("127.0.0.1", 0))) for _ in range(6)]  # One more than a request tries.
        for name, server in enumerate(servers):
            threading.Thread(target=serve, args=(server, name), daemon=True).start()
        self.feed(backend("web", *(server.getsockname() for server in servers)), routes("a", ("", "/", False, "web")))
        self.assertEqual(self.ask("/drop")[0], 502)
        self.assertEqual(len({self.ask()[1] for _ in range(18)}), 6)

    def test_a_malformed_body_counts_as_a_failure(self):
        broken = self.pods[1]
        broken.status = None
        self.feed_web()
        for _ in range(96):
            with contextlib.suppress(ConnectionResetError):
                self.raw(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
        self.assertIn(broken.requests, range(5, 11))

    def test_one_pod_takes_many_websockets(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        pod = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        pod.settimeout(30)
        self.feed(backend("web", pod.getsockname()), routes("a", ("", "/", False, "web")))
        for _ in range(1100):
            client = self.enterContext(socket.create_connection(("127.0.0.1", self.edge.http), 30))
            client.sendall(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
            server = self.enterContext(pod.accept()[0])
            server.recv(4096)
            server.sendall(b"HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
            self.assertEqual(client.recv(4096)[9:12], b"101")

    def test_failing_pods(self):
        one, two = self.pods
        closed = self.enterContext(socket.socket())  # It stays bound, so that no other test gets its port.
        closed.bind(("127.0.0.1", 0))
        nobody = closed.getsockname()
        self.feed(backend("web", one.address, nobody), backend("gone", nobody),
                  routes("a", ("", "/", False, "web"), ("", "/gone", False, "gone")))
        for _ in range(20):
            self.assertEqual(self.ask("/", "POST", b"body")[0], 200)
        self.assertEqual(self.ask("/gone")[0], 502)
        # A terminating pod finishes its pending requests and receives no new ones.
        self.feed(backend("web", one.address), routes("a", ("", "/", False, "web")))
        answers = []
        thread = threading.Thread(target=lambda: answers.append(self.ask("/held")))
        thread.start()
        self.assertTrue(one.holding.wait(30))
        self.feed(backend("web", two.address, finishing=[one.address]), routes("a", ("", "/", False, "web")))
        self.assertIn("two", self.ask("/")[1])
        one.release.set()
        thread.join()
        self.assertIn("one", answers[0][1])

    def test_dead_machine(self):
        """The dead node closes no connections. Once its pods leave the table, retryable requests go to other pods.

        Other requests wait for as long as their route allows.
        """
        with socket.create_server(("127.0.0.1", 0)) as mute:
            self.feed(backend("web", mute.getsockname()), routes("a", ("", "/", False, "web"), silence_ms=8000))
            answers = []
            threads = [threading.Thread(target=lambda method=method: answers.append(self.ask("/", method)[0])) for method in ("GET", "POST")]
            for thread in threads:
                thread.start()
            asked = [mute.accept()[0] for _ in threads]
            for connection in asked:
                connection.recv(1)
                drop_packets(connection)
            self.feed(backend("web", self.pods[0].address), routes("a", ("", "/", False, "web")))
            for thread in threads:
                thread.join()
            for connection in asked:
                connection.close()
            self.assertEqual(sorted(answers), [200, 504])

    def test_a_short_silence_cuts_no_stream(self):
        """The silence lasts until the proxy has repeated another request to the same pod."""
        with socket.create_server(("127.0.0.1", 0)) as pod, contextlib.ExitStack() as stack:
            self.feed(backend("web", pod.getsockname()), routes("a", ("", "/", False, "web")))
            client, other_client = (stack.enter_context(socket.create_connection(("127.0.0.1", self.edge.http), 30)) for _ in range(2))
            senders = []
            for each in client, other_client:
                each.sendall(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
                senders.append(stack.enter_context(pod.accept()[0]))
                senders[-1].recv(4096)
            senders[0].sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            self.assertIn(b" 200 ", client.recv(4096))
            for sender in senders:
                drop_packets(sender)
            self.feed(backend("web", self.pods[0].address))
            self.assertIn(b" 200 ", other_client.recv(4096))
            detach_filter = 27
            senders[0].setsockopt(socket.SOL_SOCKET, detach_filter, 0)
            senders[0].sendall(b"token")
            self.assertEqual(client.recv(4096), b"token")

    def test_a_removed_pod_finishes_its_requests(self):
        """The pod stays silent until the proxy has given up on a dead one that was removed at the same time."""
        with socket.create_server(("127.0.0.1", 0)) as pod, contextlib.ExitStack() as stack:
            self.feed(backend("web", pod.getsockname()), routes("a", ("", "/", False, "web")))
            pairs = []
            for method in (b"POST", b"GET"):
                client = stack.enter_context(socket.create_connection(("127.0.0.1", self.edge.http), 30))
                client.sendall(method + b" / HTTP/1.1\r\nHost: a\r\n\r\n")
                pairs.append((client, stack.enter_context(pod.accept()[0])))
                pairs[-1][1].recv(4096)
            (client, alive), (other_client, dead) = pairs
            drop_packets(dead)
            self.feed(backend("web", self.pods[0].address))
            self.assertIn(b" 200 ", other_client.recv(4096))
            alive.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
            self.assertIn(b" 204 ", client.recv(4096))

    def test_a_slow_client_gets_all_that_a_dead_pod_sent(self):
        """The client reads nothing until the proxy has given up on a pod that died with nothing in transit."""
        with socket.create_server(("127.0.0.1", 0)) as pod, contextlib.ExitStack() as stack:
            self.feed(backend("web", pod.getsockname()), routes("a", ("", "/", False, "web")))
            pairs = []
            for method in (b"POST", b"GET"):
                client = stack.enter_context(socket.create_connection(("127.0.0.1", self.edge.http), 30))
                client.sendall(method + b" / HTTP/1.1\r\nHost: a\r\n\r\n")
                pairs.append((client, stack.enter_context(pod.accept()[0])))
                pairs[-1][1].recv(4096)
            (client, sender), (other_client, silent) = pairs
            sender.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            sender.settimeout(0.5)
            sent = 0
            with contextlib.suppress(TimeoutError):
                while True:
                    sent += sender.send(b"x" * 65536)
            drop_packets(sender)
            sent -= struct.unpack("i", fcntl.ioctl(sender, termios.TIOCOUTQ, bytes(4)))[0]
            drop_packets(silent)
            self.feed(backend("web", self.pods[0].address))
            self.assertIn(b" 200 ", other_client.recv(4096))
            received = 0
            while received < sent and (piece := client.recv(1 << 20)):
                received += piece.count(b"x")
            self.assertGreaterEqual(received, sent)

    def test_an_upload_that_cannot_be_retried_avoids_an_old_connection(self):
        with socket.create_server(("127.0.0.1", 0)) as pod, socket.create_connection(("127.0.0.1", self.edge.http), 30) as client:
            self.feed(backend("web", pod.getsockname()), routes("a", ("", "/", False, "web")))
            client.sendall(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
            with pod.accept()[0] as old:
                old.recv(4096)
                old.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
                client.recv(4096)
                time.sleep(1.5)
                client.sendall(b"PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 100000\r\n\r\n")
                self.assertIn(pod, select.select([pod, old], [], [], 30)[0])

    def test_slow_ones_are_ended(self):
        self.feed_web(silence_ms=1000)
        self.assertIn(b" 408 ", self.raw(b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nabc"))
        with socket.create_server(("127.0.0.1", 0)) as mute:
            self.feed(backend("web", mute.getsockname()), routes("a", ("", "/", False, "web"), silence_ms=1000))
            self.assertEqual(self.ask("/")[0], 504)

    def test_a_body_that_trickles_is_ended(self):
        self.feed_web(silence_ms=1000)
        with socket.create_connection(("127.0.0.1", self.edge.http), 10) as client:
            client.sendall(b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 100\r\n\r\n")
            while not select.select([client], [], [], 0.1)[0]:
                client.sendall(b"x")
            self.assertIn(b" 408 ", client.recv(4096))

    def test_no_request_fails_while_all_changes(self):
        self.feed_web()
        self.assertEqual(self.ask()[0], 200)
        statuses, replaced, ended = [], [], threading.Event()

        def keep_asking(method):
            client = http.client.HTTPConnection("127.0.0.1", self.edge.http, timeout=10)
            while not ended.is_set():
                client.request(method, "/", b"x" if method == "POST" else None)
                answer = client.getresponse()
                answer.read()
                statuses.append(answer.status)
            client.close()

        threads = [threading.Thread(target=keep_asking, args=(method,)) for method in ("GET", "POST") * 3]
        for thread in threads:
            thread.start()
        for number in range(6000):
            if number >= 60 and len(statuses) > 100:
                break
            pod = self.pods[number % 2]
            self.edge.feed(backend("web", pod.address), routes("default/web", ("", "/", False, "web"), order=number))
            if number in (19, 39, 59):
                replaced.append(self.edge.replace())
                self.feed_web()
            time.sleep(0.02)
        ended.set()
        for thread in threads:
            thread.join()
        for old in replaced:
            old.wait(10)
        self.assertEqual(set(statuses), {200})
        self.assertGreater(len(statuses), 100)

    def test_tls(self):
        certificates = [certificate(name, *make_certificate(name), name) for name in ("a.example", "*.b.example")]
        self.feed(*certificates, backend("web", self.pods[0].address), routes("a", ("", "/", False, "web"), redirects=True))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        for host, name in (("a.example", b"a.example"), ("x.b.example", b"*.b.example"), ("c.example", b"a.example")):
            with socket.create_connection(("127.0.0.1", self.edge.https), 10) as plain, \
                    context.wrap_socket(plain, server_hostname=host) as client:
                self.assertIn(name, client.getpeercert(binary_form=True))
                client.sendall(f"POST / HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\nContent-Length: 100000\r\n\r\n".encode())
                client.sendall(b"x" * 100000)
                answer = b""
                while piece := client.recv(65536):
                    answer += piece
                self.assertIn(b"one / 100000", answer)
        # The client negotiates HTTP/2 with ALPN and sends many requests concurrently.
        answers = self.curl("-Z", "--parallel-max", "60", "-w", "\\n%{http_version} %{num_connects}\\n",
                            *(f"/{i}" if i % 5 else "/slow" for i in range(100)), scheme="https")
        self.assertEqual(answers.count(b" /slow "), 20)
        self.assertEqual(answers.count(b"\n2 "), 100)
        self.assertEqual(answers.count(b"\n2 1"), 1)
        answer = self.raw(b"GET /x?y HTTP/1.1\r\nHost: a.example:80\r\nConnection: close\r\n\r\n")
        self.assertIn(b" 308 ", answer)
        self.assertIn(b"Location: https://a.example/x?y\r\n", answer)

    def test_open_acme_challenges_are_answered(self):
        path, key = "/.well-known/acme-challenge/", b"a.example token me/web 0"
        self.feed(routes("a", ("", "/", False, "none"), redirects=True), frame(CHALLENGE, key, b"token.print"))
        self.assertEqual(self.ask(path + "token", Host="A.example:80"), (200, "token.print"))
        self.assertEqual(self.ask(path + "token", "HEAD", Host="a.example"), (200, ""))
        for rest, host in (("tok", "a.example"), ("token2", "a.example"), ("token", "b.example")):
            self.assertEqual(self.ask(path + rest, Host=host)[0], 503, (rest, host))

    def test_tls_hosts_redirect(self):
        def status(path="/", host="a.example", **headers):
            return self.ask(path, Host=host, **headers)[0]

        def trust(network, bits):
            return frame(TRUSTED_PROXIES, b"", socket.inet_pton(socket.AF_INET6, "::ffff:" + network) + bytes([96 + bits]))

        table = (certificate("missing", "", "", "a.example", "*.b.example"), certificate("theirs", "", "", "c.example", owner="other"),
                 backend("web", self.pods[0].address), routes("a", ("", "/", False, "web"), redirects=TLS_HOSTS))
        self.feed(*table, trust("127.0.0.2", 31))
        for host, code in (("a.example", 308), ("A.example.:80", 308), ("x.b.example", 308), ("b.example", 200), ("c.example", 200)):
            self.assertEqual(status(host=host), code, host)
        self.assertEqual(status("/.well-known/acme-challenge/a-B_1"), 200)
        for rest in ("", "a/b", "..;/admin", "a%2f..%2f..%2fadmin", "a\\b"):
            self.assertIn(status("/.well-known/acme-challenge/" + rest), (308, 400), rest)
        self.assertEqual(status(X_Forwarded_Proto="https"), 308)
        self.edge.close()
        self.edge = Edge(EXE)
        self.feed(*table, trust("127.0.0.0", 31))
        for value, code in (("https", 200), ("http, HTTPS", 200), ("http", 308), ("https, http", 308), ("", 308)):
            self.assertEqual(status(X_Forwarded_Proto=value), code, value)

    def test_a_host_gets_nothing_of_another_owner(self):
        def served(host):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            with socket.create_connection(("127.0.0.1", self.edge.https), 10) as plain, \
                    context.wrap_socket(plain, server_hostname=host) as client:
                return client.getpeercert(binary_form=True)

        self.feed(backend("one", self.pods[0].address), backend("two", self.pods[1].address),
                  routes("a", ("a.example", "/app", False, "one"), order=2), routes("c", ("c.example", "/", False, "one"), owner="plain"),
                  routes("b", ("*.example", "/", False, "two"), ("", "/", False, "two"), ("", "", False, "two"), owner="other"),
                  certificate("a", *make_certificate("mine"), "*.example", order=2),
                  certificate("b", *make_certificate("theirs"), "a.example", "c.example", owner="other"))
        self.assertEqual([self.ask(path, Host="A.example.")[0] for path in ("/app", "/login")], [200, 404])
        self.assertRegex(self.ask("/login", Host="b.example")[1], "^two")
        self.assertIn(b"mine", served("A.example."))
        self.assertIn(b"theirs", served("b.example"))
        self.assertRaises(ssl.SSLError, served, "c.example")

    def test_the_oldest_certificate_keeps_its_host(self):
        def served():
            return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", self.edge.https), timeout=10))

        first, renewed, other = (make_certificate(name) for name in ("first", "renewed", "other"))
        self.feed(certificate("a", *other, "a.example", order=2), certificate("b", *first, "a.example", order=1))
        self.assertIn(b"first", served())
        self.edge.feed(certificate("b", *renewed, "a.example", order=1))
        self.assertIn(b"renewed", served())
        self.edge.feed(certificate("b", first[0], other[1], "a.example", order=1))
        self.assertIn(b"renewed", served())

    def curl(self, *arguments, scheme="http", stdin=None):
        """Sends HTTP/2 requests with curl and returns its output."""
        option = "--http2" if scheme == "https" else "--http2-prior-knowledge"
        urls = [argument if argument[0] != "/" else f"{scheme}://127.0.0.1:{self.edge.https if scheme == 'https' else self.edge.http}{argument}"
                for argument in arguments]
        return subprocess.run(["curl", "-sSk", "-m", "20", option, *urls], stdin=stdin, capture_output=True, check=True).stdout

    def test_http2(self):
        self.feed_web()
        self.assertRegex(self.curl("/a"), rb"^(one|two) /a 0 127\.0\.0\.1$")
        self.assertRegex(self.curl("/chunked"), rb"^(one|two) /chunked 0 127\.0\.0\.1$")
        self.assertRegex(self.curl("/old"), rb"^(one|two) /old 0 127\.0\.0\.1$")
        self.assertIn(b"HTTP/2 200", self.curl("-I", "/a"))
        self.assertIn(b"HTTP/2 204", self.curl("-i", "/none"))
        self.assertIn(b"HTTP/2 200", self.curl("-i", "-A", "ends with a space ", "/a"))
        with tempfile.NamedTemporaryFile() as body:
            body.write(b"y" * 3000000)
            body.flush()
            self.assertRegex(self.curl("--data-binary", f"@{body.name}", "/b"), rb" /b 3000000 ")
            body.seek(0)
            self.assertRegex(self.curl("-T", "-", "/b", stdin=body), rb" /b 3000000 ")  # without a length
        answer = self.curl("-H", "X-Size: 5000000", "/large")
        self.assertEqual(len(answer), len(answer.rstrip(b"x")) + 5000000)

    def test_the_window_of_an_http2_upload_grows(self):
        """The client sends all that its windows allow, and then waits for the reply to a PING."""
        self.feed_web()
        size, windows, largest = 8 << 20, {0: 65535, 1: 65535}, 0
        with socket.create_connection(("127.0.0.1", self.edge.http), 30) as client, client.makefile("rb") as reader:
            client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame2(4, 0, 0) + frame2(1, 4, 1, b"\x83\x86\x84\x41\x01a"))
            while size > 0:
                largest = max(largest, min(windows.values()))
                while count := min(size, 16384, *windows.values()):
                    client.sendall(frame2(0, 0, 1, bytes(count)))
                    size, windows = size - count, {stream: window - count for stream, window in windows.items()}
                client.sendall(frame2(6, 0, 0, bytes(8)))
                is_acknowledged = False
                while not is_acknowledged or (size > 0 and min(windows.values()) == 0):
                    head = reader.read(9)
                    payload = reader.read(int.from_bytes(head[:3], "big"))
                    is_acknowledged = is_acknowledged or head[3] == 6
                    if head[3] == 8:
                        windows[head[8]] += int.from_bytes(payload, "big")
        self.assertGreater(largest, 2 * 65535)

    def test_grpc(self):
        pod = Grpc()
        self.feed(backend("web", pod.server_address), routes("default/web", ("", "/", False, "web"), h2=True))
        with tempfile.NamedTemporaryFile() as body:
            body.write(b"y" * 1000000)
            body.flush()
            for _ in range(3):
                answer = self.curl("-i", "--data-binary", f"@{body.name}", "/b")
                self.assertRegex(answer, rb"(?s)^HTTP/2 200.*\r\n\r\n1000000")
                self.assertIn(b"grpc-status: 0", answer)
        answer = self.raw(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
        self.assertTrue(answer.endswith(b"\r\n\r\n1\r\n0\r\n0\r\ngrpc-status: 0\r\n\r\n"), answer)
        self.assertEqual(pod.connections, 1)
        pod.shutdown()
        pod.server_close()

    def test_a_request_that_its_route_makes_invalid_does_not_hang(self):
        pod = Grpc()
        self.feed(backend("web", pod.server_address), routes("default/web", ("", "/", False, "web", "/../x", True), h2=True))
        self.assertRegex(self.raw(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"), b"^HTTP/1.1 502")
        pod.shutdown()
        pod.server_close()

    def test_a_head_of_http2_may_come_in_parts(self):
        self.feed_web()
        with socket.create_connection(("127.0.0.1", self.edge.http), 10) as client:
            client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame2(4, 0, 0) + frame2(1, 1, 1, b"\x82\x86\x84"))
            time.sleep(1.2)  # longer than the sweep interval
            client.sendall(frame2(9, 4, 1, b"\x41\x01a") + frame2(7, 0, 0, bytes(8)))
            self.assertIn(b" / 0 127.0.0.1", client.makefile("rb").read())

    def test_http2_is_limited(self):
        """Sends a header block that expands greatly when decoded, and requests that are reset immediately."""
        self.feed_web()
        begin = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame2(4, 0, 0, b"")
        head = b"\x82\x86\x84\x41\x01a"  # GET, http, /, and the authority "a"
        bomb = b"\x40\x01b\x7f\xa1\x1e" + b"c" * 4000 + b"\xbe" * 10000  # a 4,000-byte field, then references to its index
        answer = self.raw(begin + frame2(1, 5, 1, head + bomb) + frame2(1, 5, 3, head) + frame2(7, 0, 0, bytes(8)))
        self.assertIn(frame2(3, 0, 1, b"")[3:9], answer)  # RST_STREAM
        self.assertIn(b"one / " if b"one / " in answer else b"two / ", answer)
        resets = b"".join(frame2(1, 5, stream, head) + frame2(3, 0, stream, b"\0\0\0\x08") for stream in range(1, 8001, 2))
        _, goaway, payload = self.raw(begin + resets).rpartition(frame2(7, 0, 0, b"")[3:9])
        self.assertTrue(goaway)
        self.assertLess(int.from_bytes(payload[:4], "big"), 7999, "the proxy accepted every stream")
        self.assertEqual(self.ask("/")[0], 200)

    def test_counts(self):
        self.feed_web()
        for _ in range(3):
            self.ask("/")
        deadline = time.monotonic() + 10
        while (found := counts(self.edge)).get("default/web  / web", [0] * 3)[2] != 3:
            self.assertLess(time.monotonic(), deadline, found)


if __name__ == "__main__":
    unittest.main()
