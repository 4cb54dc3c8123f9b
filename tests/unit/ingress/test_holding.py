#!/usr/bin/env python3
"""The ingress proxy holds the requests of routes whose pods start on demand."""

import collections
import contextlib
import pathlib
import resource
import socket
import sys
import threading
import time
import unittest

from rig import BEGIN, END, ON_DEMAND, Edge, access, backend, counts, frame, routes

EXE = sys.argv.pop(1)
GET = b"GET / HTTP/1.1\r\nHost: a\r\n\r\n"
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
SLOTS, ROUTED_MAX = 256, 224
Load = collections.namedtuple("Load", "admitted open waiting")


def statuses(clients):
    return collections.Counter(int(client.recv(4096)[9:12] or 0) for client in clients)


def serve(pod):
    """Serves one request at a time."""
    with contextlib.suppress(OSError):
        while True:
            with pod.accept()[0] as connection:
                connection.recv(4096)
                connection.sendall(OK)


def is_connecting_to(pod):
    """Returns true if a socket is in the state SYN_SENT."""
    rows = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines())
    return any(row[2].endswith(f":{pod.getsockname()[1]:04X}") and row[3] == "02" for row in rows)


class Holding(unittest.TestCase):
    def setUp(self, files_max=None):
        self.edge = Edge(EXE, files_max)
        self.edge.agent.settimeout(30)
        self.addCleanup(self.edge.close)
        self.pod = socket.socket()
        self.addCleanup(self.pod.close)
        self.pod.bind(("127.0.0.1", 0))
        self.pod.settimeout(30)

    def feed(self, on_demand=b"b/red/web", **options):
        self.edge.feed(frame(BEGIN), frame(ON_DEMAND, on_demand, b"1"), frame(ON_DEMAND, b"r/blue/b", b"1"),
                       routes("red/a", ("a", "/", False, "red/web:80"), owner="red", **options),
                       routes("blue/b", ("b", "/", False, "blue/web:80"), owner="blue"), frame(END))

    def add_pod(self):
        self.edge.feed(backend("red/web:80", self.pod.getsockname()))

    def send(self, count=1, request=GET):
        clients = [socket.create_connection(("127.0.0.1", self.edge.http), 30) for _ in range(count)]
        for client in clients:
            self.addCleanup(client.close)
            client.sendall(request)
        return clients

    def await_load(self, *expected, route="red/a a / red/web:80"):
        deadline = time.monotonic() + 30
        while True:
            numbers = counts(self.edge).get(route)
            load = numbers and Load(numbers[-3], *divmod(numbers[-1], 1 << 32))
            if load == expected:
                return
            self.assertLess(time.monotonic(), deadline, load)

    def test_a_burst_reaches_a_server_that_listens_late_and_has_a_short_queue(self):
        self.feed()
        clients = self.send(1000, b"POST / HTTP/1.1\r\nHost: a\r\n\r\n")
        self.await_load(1000, 1000, 1000)
        self.add_pod()
        time.sleep(0.1)
        self.pod.listen(5)
        threading.Thread(target=serve, args=(self.pod,), daemon=True).start()
        self.assertEqual(statuses(clients), {200: 1000})
        self.await_load(1000, 0, 0)

    def test_slow_requests_do_not_wait_for_each_other(self):
        self.feed()
        clients = self.send(50)
        self.await_load(50, 50, 50)
        self.pod.listen(50)
        self.add_pod()
        for connection in [self.pod.accept()[0] for _ in clients]:
            with connection:
                connection.recv(4096)
                connection.sendall(OK)
        self.assertEqual(statuses(clients), {200: 50})

    def test_a_held_body_arrives_whole(self):
        self.feed()
        body = bytes(range(256)) * 1000
        (client,) = self.send(1, b"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n" % len(body))
        threading.Thread(target=client.sendall, args=(body,), daemon=True).start()
        self.await_load(1, 1, 1)
        self.pod.listen()
        self.add_pod()
        with self.pod.accept()[0] as connection, connection.makefile("rb") as stream:
            while stream.readline() != b"\r\n":
                pass
            self.assertEqual(stream.read(len(body)), body)

    def test_a_request_that_a_pod_received_is_not_held(self):
        self.feed()
        self.pod.listen()
        self.add_pod()
        clients = self.send()
        with self.pod.accept()[0] as connection:
            connection.recv(4096)
        self.assertEqual(statuses(clients), {502: 1})

    def test_a_terminating_pod_gets_only_requests_that_cannot_wait(self):
        self.feed()
        self.pod.listen()
        threading.Thread(target=serve, args=(self.pod,), daemon=True).start()
        last_resort = backend("red/web:80", terminating=[self.pod.getsockname()])
        self.edge.feed(last_resort)
        clients = self.send()
        self.await_load(1, 1, 1)
        self.edge.feed(frame(ON_DEMAND, b"b/red/web", b""))
        self.assertEqual(statuses(clients), {200: 1})

    def test_requests_fail_with_the_reason_until_a_backoff_ends(self):
        def back_off(seconds):
            until = int((time.time() + seconds) * 1000).to_bytes(8, "big")
            self.edge.feed(frame(ON_DEMAND, b"b/red/web", b"1" + until + b"it crashes\0"))

        self.feed()
        clients = self.send()
        self.await_load(1, 1, 1)
        back_off(60)
        for client in clients + self.send():
            self.assertRegex(client.recv(4096), rb"(?s)^HTTP/1.1 503 .*unavailable because it crashes")
        back_off(-2)
        self.send()
        self.await_load(3, 1, 1)

    def test_checks_neither_wake_a_model_nor_count_as_its_requests(self):
        check = GET.replace(b"/ ", b"/health ")
        self.feed()
        self.edge.feed(frame(ON_DEMAND, b"b/red/web", b"m"))
        self.assertRegex(self.send(1, check)[0].recv(4096), rb"(?s)^HTTP/1.1 200 .*starts on demand")
        self.await_load(0, 0, 0)
        clients = self.send(1, GET.replace(b"/ ", b"/v1/models "))  # Only the server knows the response.
        self.await_load(1, 1, 1)
        self.pod.listen()
        threading.Thread(target=serve, args=(self.pod,), daemon=True).start()
        self.add_pod()
        self.assertEqual(statuses(clients), {200: 1})
        self.assertRegex(self.send(1, check)[0].recv(4096), rb"(?s)^HTTP/1.1 200 .*Content-Length: 0")
        self.await_load(1, 0, 0)

    def test_a_check_shows_that_a_model_fails_and_wakes_any_other_workload(self):
        check, until = GET.replace(b"/ ", b"/health "), int((time.time() + 60) * 1000).to_bytes(8, "big")
        self.feed()
        clients = self.send(1, check)
        self.await_load(1, 1, 1)
        self.edge.feed(frame(ON_DEMAND, b"b/red/web", b"m" + until + b"it crashes\0"))
        self.assertEqual(statuses(clients + self.send(1, check)), {503: 2})

    def test_a_request_waits_again_if_its_pod_terminates_while_it_connects(self):
        self.feed()
        self.pod.listen(0)
        self.addCleanup(socket.create_connection(self.pod.getsockname()).close)  # Fills the accept queue.
        self.add_pod()
        clients = self.send()
        while not is_connecting_to(self.pod):  # The proxy repeats its SYN after a second.
            time.sleep(0.01)
        self.edge.feed(backend("red/web:80", terminating=[self.pod.getsockname()]))
        self.pod.accept()[0].close()
        self.await_load(1, 1, 1)
        threading.Thread(target=serve, args=(self.pod,), daemon=True).start()
        self.add_pod()
        self.assertEqual(statuses(clients), {200: 1})

    def test_a_silent_pod_that_works_gets_requests(self):
        self.feed(on_demand=b"b/red/other")
        self.pod.listen()
        threading.Thread(target=serve, args=(self.pod,), daemon=True).start()
        self.edge.feed(backend("red/web:80", silent=[self.pod.getsockname()]))
        self.assertEqual(statuses(self.send(5)), {200: 5})

    def test_a_request_that_cannot_connect_waits_for_the_spare(self):
        self.feed(on_demand=b"b/red/other")
        mute = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0))
        self.enterContext(socket.create_connection(mute.getsockname()))  # Fills the accept queue.
        self.edge.feed(backend("red/web:80", mute.getsockname()))
        clients = self.send(5, b"POST / HTTP/1.1\r\nHost: a\r\n\r\n")
        time.sleep(3.5)  # The first attempt times out before the node is declared dead.
        self.edge.feed(backend("red/web:80", silent=[mute.getsockname()]))
        self.await_load(5, 5, 4)  # One keeps trying.
        self.pod.listen()
        threading.Thread(target=serve, args=(self.pod,), daemon=True).start()
        self.add_pod()
        self.assertEqual(statuses(clients), {200: 5})

    def test_another_namespace_can_wait_when_one_has_taken_all_slots(self):
        self.setUp(files_max=(256 + 2 * SLOTS) * 4 // 3)  # A quarter is for DNS.
        self.feed()
        clients = self.send(ROUTED_MAX)
        self.await_load(ROUTED_MAX, ROUTED_MAX, ROUTED_MAX)
        self.assertEqual(statuses(self.send()), {503: 1})
        others = self.send(1, GET.replace(b"Host: a", b"Host: b"))
        self.await_load(ROUTED_MAX, ROUTED_MAX - 1, ROUTED_MAX - 1)
        self.pod.listen()
        threading.Thread(target=serve, args=(self.pod,), daemon=True).start()
        self.edge.feed(backend("blue/web:80", self.pod.getsockname()))
        self.assertEqual(statuses(others), {200: 1})
        for client in clients:
            client.close()
        self.await_load(ROUTED_MAX, 0, 0)
        self.send()
        self.await_load(ROUTED_MAX + 1, 1, 1)

    def test_clients_that_give_up_do_not_flood_the_agent(self):
        self.feed()
        self.await_load(0, 0, 0)
        began = time.monotonic()
        for _ in range(50):
            with self.send()[0] as client:
                client.shutdown(socket.SHUT_WR)
                client.recv(4096)
        reports = self.edge.agent.recv(1 << 20).count(b"red/a a / red/web:80")
        self.assertLessEqual(reports, 3 * (time.monotonic() - began + 2))

    def test_waiting_times_out(self):
        self.feed(silence_ms=500)
        self.assertEqual(statuses(self.send()), {504: 1})

    def test_waiting_ends_with_the_autoscaler_or_the_process(self):
        self.feed(on_demand=b"r/red/a")
        clients = self.send(2)
        self.await_load(2, 2, 2)
        self.feed(on_demand=b"b/red/other")
        self.assertEqual(statuses(clients), {503: 2})
        self.feed()
        self.edge.feed(frame(END))
        self.await_load(2, 0, 0)
        clients = self.send()
        self.await_load(3, 1, 1)
        old = self.edge.replace()
        self.assertEqual(statuses(clients), {503: 1})
        old.wait(30)

    def test_a_rejected_request_wakes_nothing(self):
        self.feed(rules_of_access=access(deny=["127.0.0.0/8"]))
        self.assertEqual(statuses(self.send()), {403: 1})
        while (numbers := counts(self.edge).get("red/a a / red/web:80", [0] * 5))[4] == 0:
            pass
        self.assertEqual(numbers[-3:], (0, 0, 0))


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    unittest.main()
