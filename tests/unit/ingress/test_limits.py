#!/usr/bin/env python3
"""Three ingress proxies share a limit on the concurrent requests of each pod."""

import random
import resource
import select
import signal
import socket
import struct
import sys
import time
import unittest

from rig import BEGIN, END, LIMIT, ON_DEMAND, PEERS, Edge, backend, counts, frame, frame2, listen, routes, sized, text

EXE = sys.argv.pop(1)
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
GREETING = b"\xff" * 12 + b"k" * 32
WEB = "red/web:80"
PING, ADD, GRANT = 0, 1, 4
PAUSE_S = 1.5  # Longer than the pause of a queue.


def limit(count, key=WEB):
    return frame(LIMIT, key.encode(), struct.pack(">I", count) if count else b"")


def peers(*ports, greetings=GREETING):
    return frame(PEERS, b"", sized(greetings) + b"".join(struct.pack(">IHB", 0x7F000001, port, 0) for port in ports))


def prefixed(data):
    return struct.pack(">H", len(data)) + data


def message(kind, number=0, ip="0.0.0.0", service="red/web"):
    return prefixed(struct.pack(">BQII", kind, number, 0, 0) + text(service) + sized(socket.inet_aton(ip)))


def status(client):
    return int(client.recv(4096)[9:12] or 0)


class Limits(unittest.TestCase):
    def setUp(self):
        self.edges = [self.keep(Edge(EXE)) for _ in range(3)]
        self.pods = [self.keep(socket.create_server((f"127.0.0.{2 + index}", 0))) for index in range(4)]
        self.table = [frame(BEGIN), peers(*(edge.port for edge in self.edges)), limit(1), self.backend(0),
                      routes("red/a", ("a", "/", False, WEB), owner="red"), frame(END)]

    def keep(self, thing):
        self.addCleanup(thing.close)
        return thing

    def backend(self, *indexes, key=WEB, **others):
        return backend(key, *(self.pods[index].getsockname() for index in indexes), **others)

    def feed(self, *frames):
        for edge in self.edges:
            edge.feed(*frames)

    def send(self, node, path="/", rest="\r\n", host="a", method="POST"):
        client = self.keep(socket.create_connection(("127.0.0.1", self.edges[node].http), 30))
        client.sendall(f"{method} {path} HTTP/1.1\r\nHost: {host}\r\n{rest}".encode())
        return client

    def receive(self, path="/", pod=0):
        self.pods[pod].settimeout(30)
        connection = self.keep(self.pods[pod].accept()[0])
        self.assertEqual(connection.recv(4096).split()[1].decode(), path)
        return connection

    def expect_no_request(self, seconds=0.2):
        self.assertEqual(select.select(self.pods, [], [], seconds)[0], [])

    def await_load(self, node, *expected):
        """The numbers of admitted and open requests, and of those that wait for a start."""
        self.edges[node].agent.settimeout(30)
        deadline = time.monotonic() + 30
        while not (got := counts(self.edges[node]).get(f"red/a a / {WEB}")) or (got[-3], *divmod(got[-1], 1 << 32)) != expected:
            self.assertLess(time.monotonic(), deadline, got)

    def count_collisions(self):
        """Sends 300 requests that end in random order. Each has a free pod, and must reach a pod before another one ends."""
        draw, running, collisions = random.Random(1), [], 0
        for _ in range(300):
            client = self.send(draw.randrange(3))
            pod = self.pods.index(select.select(self.pods, [], [], 30)[0][0])
            collisions += any(pod == each[0] for each in running)
            running.append((pod, client, self.receive(pod=pod)))
            if len(running) == 4:
                _, client, connection = running.pop(draw.randrange(4))
                connection.sendall(OK)
                self.assertEqual(status(client), 200)
        return collisions

    def test_no_request_waits_while_a_pod_is_free(self):
        self.feed(*self.table, self.backend(0, 1, 2, 3))
        self.assertEqual(self.count_collisions(), 0)

    def test_one_failure_leaves_no_pod_idle(self):
        self.feed(*self.table, self.backend(0, 1))
        for _ in range(2):  # Each round has three requests, so the turns differ.
            client = self.send(0)
            failing = self.pods.index(select.select(self.pods, [], [], 30)[0][0])
            self.receive(pod=failing).sendall(OK.replace(b"200", b"500"))
            self.assertEqual(status(client), 500)
            clients = [self.send(0), self.send(0)]
            for connection in [self.receive(pod=0), self.receive(pod=1)]:
                connection.sendall(OK)
            self.assertEqual([status(client) for client in clients], [200, 200])

    def test_free_pods_take_turns(self):
        self.feed(*self.table, self.backend(0, 1))
        chosen = []
        for _ in range(6):
            client = self.send(0)
            chosen.append(self.pods.index(select.select(self.pods, [], [], 30)[0][0]))
            self.receive(pod=chosen[-1]).sendall(OK)
            self.assertEqual(status(client), 200)
        self.assertEqual(set(chosen), {0, 1})

    def test_a_route_without_a_limit_asks_nobody(self):
        coordinator = self.keep(listen())
        self.feed(frame(BEGIN), peers(coordinator.getsockname()[1]), limit(1, "red/other:80"), self.backend(0, 1, 2, 3), *self.table[-2:])
        self.assertGreater(self.count_collisions(), 30)
        self.assertEqual(select.select([coordinator], [], [], 0)[0], [])

    def test_requests_are_served_in_order_unless_their_client_leaves(self):
        self.feed(*self.table)
        for node in range(3):  # The order holds only among proxies that have started and reached the queue.
            client = self.send(node)
            self.receive().sendall(OK)
            self.assertEqual(status(client), 200)
        clients = []
        for index in range(6):
            clients.append(self.send(index % 3, f"/{index}", "Content-Length: 20000\r\n\r\n" + "x" * 20000 if index == 2 else "\r\n"))
            self.await_load(index % 3, 2 + index // 3, 1 + index // 3, 0)
            time.sleep(0.1)  # Requests are ordered by their ages, which proxies know only approximately.
        first = self.receive("/0")
        clients[1].close()
        clients[2].close()
        self.expect_no_request()
        first.sendall(OK)
        self.receive("/3")
        clients[3].close()
        self.receive("/4").close()
        self.receive("/5").sendall(OK)
        self.assertEqual([status(clients[index]) for index in (0, 4, 5)], [200, 502, 200])

    def test_streams_websockets_and_http2_count_until_they_end(self):
        self.feed(*self.table)
        self.send(0, "/ws", "Connection: upgrade\r\nUpgrade: websocket\r\n\r\n", method="GET")
        connection = self.receive("/ws")
        connection.sendall(b"HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
        client = self.keep(socket.create_connection(("127.0.0.1", self.edges[1].http)))
        client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame2(4, 0, 0)
                       + b"".join(frame2(1, 5, stream, b"\x82\x86\x84\x01\x01a") for stream in (1, 3)))
        for _ in range(2):
            self.expect_no_request()
            connection.close()
            connection = self.receive()
            connection.sendall(b"HTTP/1.1 200 OK\r\n\r\nfirst")

    def occupy(self, running, waiting):
        """Returns a function that checks that one request still runs, and that the other follows it."""
        clients = [self.send(running)]
        connection = self.receive()
        clients.append(self.send(waiting))
        self.expect_no_request()

        def finish(seconds=PAUSE_S):
            self.expect_no_request(seconds)
            connection.sendall(OK)
            self.receive().sendall(OK)
            self.assertEqual([status(client) for client in clients], [200, 200])

        return finish

    def test_the_limit_survives_the_loss_and_return_of_each_proxy(self):
        self.feed(*self.table)
        for node, edge in enumerate(self.edges):
            finish = self.occupy(node - 1, node - 2)
            edge.process.send_signal(signal.SIGSTOP)
            self.expect_no_request(3 + PAUSE_S)
            finish(0)
            finish = self.occupy(node - 1, node - 2)
            edge.process.send_signal(signal.SIGCONT)
            finish()

    def test_the_limit_survives_an_upgrade(self):
        self.feed(*self.table)
        finish = self.occupy(0, 1)
        for edge in self.edges:
            old = edge.replace()
            self.addCleanup(old.wait)
            self.addCleanup(old.kill)
            edge.feed(*self.table)
        finish()

    def test_a_dead_proxy_loses_its_pod(self):
        self.feed(*self.table, peers(self.edges[2].port))
        self.occupy(0, 1)
        self.edges[0].process.send_signal(signal.SIGSTOP)
        self.receive()

    def test_waiting_requests_follow_the_pods_and_the_limit(self):
        self.feed(*self.table, frame(ON_DEMAND, b"b/red/web", b"1"))
        for _ in range(20):
            self.send(0)
        old = self.receive()
        self.feed(self.backend(1, finishing=[self.pods[0].getsockname()]))
        self.receive(pod=1)
        old.sendall(OK)
        self.feed(self.backend(terminating=[self.pods[0].getsockname()]))
        self.await_load(0, 20, 19, 18)
        for change, count in (self.backend(2), 1), (limit(3), 2), (limit(0), 15):
            self.expect_no_request()
            self.feed(change)
            for _ in range(count):
                self.receive(pod=2)

    def test_a_broken_pod_does_not_drain_the_queue(self):
        broken = self.keep(socket.socket())  # It stays bound, so that no other test gets its port.
        broken.bind(("127.0.0.5", 0))
        self.feed(*self.table, backend(WEB, self.pods[0].getsockname(), broken.getsockname()))
        clients = [self.send(index % 3) for index in range(60)]
        for _ in clients:
            self.receive().sendall(OK)
        self.assertEqual({status(client) for client in clients}, {200})

    def test_ports_share_the_limit_and_waiting_times_out(self):
        self.feed(*self.table, limit(1, "red/web:http"), self.backend(0, key="red/web:http"),
                  routes("red/b", ("b", "/", False, "red/web:http"), owner="red", silence_ms=300))
        finish = self.occupy(0, 1)
        self.assertEqual(status(self.send(2, host="b")), 504)
        finish(0)

    def test_a_full_queue_does_not_affect_another(self):
        self.edges[0] = self.keep(Edge(EXE, files_max=(256 + 2 * 1024) * 4 // 3))  # 896 of its 1,024 slots are for requests.
        self.table[1] = peers(*(edge.port for edge in self.edges))
        self.feed(*self.table, limit(1, "blue/web:80"), self.backend(1, key="blue/web:80"),
                  routes("blue/b", ("b", "/", False, "blue/web:80"), owner="blue"))
        self.occupy(1, 1)
        for _ in range(896):
            self.send(0)
        self.await_load(0, 896, 896, 0)
        self.assertEqual(status(self.send(0)), 503)
        self.send(0, host="b")
        self.receive(pod=1)

    def test_only_a_proxy_can_take_a_pod(self):
        self.feed(*self.table, peers(self.edges[0].port))
        forged, genuine = (self.keep(socket.create_connection(("127.0.0.1", self.edges[0].port), 30)) for _ in range(2))
        forged.sendall(prefixed(GREETING[:-1] + b"x"))
        for data in prefixed(GREETING), message(ADD, 1, "127.0.0.2") + message(PING):
            genuine.sendall(data)
            self.assertEqual(genuine.recv(4096)[2], PING)
        self.send(1)
        self.expect_no_request(PAUSE_S)
        self.assertEqual(select.select([forged], [], [], 0)[0], [])
        genuine.sendall(prefixed(b"malformed"))
        self.receive()

    def greet(self):
        link = self.keep(socket.create_connection(("127.0.0.1", self.edges[0].port), 30))
        link.sendall(prefixed(GREETING))
        self.assertEqual(link.recv(4096)[2], PING)
        return link

    def test_a_name_is_bounded(self):
        self.feed(*self.table)
        link = self.greet()
        link.sendall(message(ADD, service="x" * 513) + message(PING))
        self.assertEqual(link.recv(4096), b"")

    def test_a_key_rotation_keeps_the_limit_and_locks_out_the_old_key(self):
        self.feed(*self.table)
        finish, link, new = self.occupy(0, 1), self.greet(), GREETING[:-1] + b"n"
        for greetings in GREETING + new, new + GREETING, new:
            self.feed(peers(*(edge.port for edge in self.edges), greetings=greetings))
        with self.assertRaises(ConnectionError):
            for _ in range(50):
                link.sendall(message(PING))
                self.expect_no_request()
        finish()

    def test_the_queue_of_a_canary_falls_back_to_a_sleeping_version(self):
        canary = "red/next:80"
        self.feed(*self.table, frame(ON_DEMAND, b"b/red/web", b"1"), self.backend(terminating=[self.pods[0].getsockname()]),
                  limit(1, canary), self.backend(1, key=canary),
                  routes("red/c", ("a", "/", False, canary), owner="red", canary=(100, 100, "", "", "")))
        clients = [self.send(index % 3) for index in range(6)]
        first = self.receive(pod=1)
        self.expect_no_request()
        self.feed(self.backend(key=canary))
        self.expect_no_request()
        first.sendall(OK)
        self.feed(self.backend(2))
        for _ in clients[1:]:
            connection = self.receive(pod=2)
            self.expect_no_request(0.05)
            connection.sendall(OK)
        self.assertEqual({status(client) for client in clients}, {200})

    def test_a_coordinator_cannot_redirect_a_request(self):
        coordinator = self.keep(listen())
        self.feed(*self.table, peers(coordinator.getsockname()[1]), self.backend(1, key="blue/web:80"))
        self.send(0)
        link = self.keep(coordinator.accept()[0])
        stream = self.keep(link.makefile("rb"))
        link.sendall(message(PING))
        for ip in "127.0.0.3", "127.0.0.2":
            while (data := stream.read(int.from_bytes(stream.read(2), "big")))[0] != ADD:
                pass
            self.expect_no_request(0)
            link.sendall(message(GRANT, int.from_bytes(data[1:9], "big"), ip))
        self.receive()

    def test_a_connection_is_not_reused_after_an_event_stream(self):
        self.feed(*self.table)
        first = self.send(0)
        connection = self.receive()
        second = self.send(0, method="POST")
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n")
        self.assertEqual(connection.recv(4096), b"")
        self.receive().sendall(OK)
        self.assertEqual((status(first), status(second)), (200, 200))

    def test_a_get_is_retried_if_the_only_pod_closes_a_reused_connection(self):
        self.feed(*self.table)
        self.edges[1].feed(limit(0))
        for node in 0, 1:
            client = self.send(node)
            connection = self.receive()
            connection.sendall(OK.replace(b"close", b"keep-alive"))
            self.assertEqual(status(client), 200)
            client = self.send(node, method="GET")
            connection.recv(4096)
            connection.close()
            self.receive().sendall(OK)
            self.assertEqual(status(client), 200)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    unittest.main()
