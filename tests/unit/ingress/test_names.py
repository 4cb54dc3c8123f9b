#!/usr/bin/env python3
"""The DNS server of the ingress proxy, over UDP and TCP, with and without an agent."""

import ctypes
import os
import pathlib
import random
import signal
import socket
import struct
import sys
import threading
import unittest
import unittest.mock

from rig import BEGIN, DNS_CLIENT, DNS_NETWORK, DNS_POD_RANGE, DOMAIN, END, NAME, RESOLVER, Edge, address, frame, limits_reached, name, text

EXE = sys.argv.pop(1)


def question(host, kind=1):
    return struct.pack(">HHHHHH", random.randrange(65536), 0x100, 1, 0, 0, 0) + name(host) + struct.pack(">HH", kind, 1)


def ask(port, host, kind=1, tcp=False, meanwhile=lambda: None):
    """Returns the answer's code and its IPv4 addresses. Calls `meanwhile` after it has sent a UDP query."""
    query = question(host, kind)
    if tcp:
        with socket.create_connection(("127.0.0.1", port), 5) as client:
            client.sendall(struct.pack(">H", len(query)) + query)
            reader = client.makefile("rb")
            reply = reader.read(struct.unpack(">H", reader.read(2))[0])
    else:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            client.settimeout(5)
            client.sendto(query, ("127.0.0.1", port))
            meanwhile()
            reply = client.recv(4096)
    assert reply[:2] == query[:2]
    answers = struct.unpack(">H", reply[6:8])[0]
    found = []
    at = len(query)
    for _ in range(answers):
        while reply[at] not in (0, 0xC0) and reply[at] < 0xC0:
            at += 1 + reply[at]
        at += 2 if reply[at] >= 0xC0 else 1
        kind, _, _, size = struct.unpack(">HHIH", reply[at : at + 10])
        if kind == 1:
            found.append(socket.inet_ntoa(reply[at + 10 : at + 14]))
        at += 10 + size
    return reply[3] & 15, found


class Names(unittest.TestCase):
    def setUp(self):
        self.edge = Edge(EXE)

    def tearDown(self):
        self.edge.close()

    def expect(self, host, answer, **options):
        self.assertEqual(ask(self.edge.port, host, **options), answer)

    def feed_all(self, *hosts):
        self.edge.feed(frame(BEGIN), frame(DOMAIN, b"", text("cluster.local")),
                       *(frame(NAME, name(host), address("10.1.1.1")) for host in hosts), frame(END))

    def test_a_pod_that_is_not_known_yet_gets_no_name_of_a_project(self):
        self.feed_all("db.x.svc.cluster.local", "db.y.svc.cluster.local")
        self.edge.feed(frame(DNS_NETWORK, b"V x db a_default ", b"1"),
                       frame(DNS_POD_RANGE, b"", struct.pack(">II", 0x7F000002, 0x7F0000FF)))
        pod = self.enterContext(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        pod.bind(("127.0.0.2", 0))
        pod.settimeout(30)

        def first_answered(*hosts):
            queries = [question(host) for host in hosts]
            for query in queries:
                pod.sendto(query, ("127.0.0.1", self.edge.port))
            reply = pod.recv(4096)
            return next(host for host, query in zip(hosts, queries) if reply[12:].startswith(query[12:])), reply[3] & 15

        self.expect("db.x.svc.cluster.local", (0, ["10.1.1.1"]))
        self.assertEqual(first_answered("db.x.svc.cluster.local", "db", "db.y.svc.cluster.local"), ("db.y.svc.cluster.local", 0))
        self.edge.feed(frame(DNS_CLIENT, bytes([127, 0, 0, 2]), text("") + text("x") + text("b/web")))
        self.assertEqual(first_answered("db.x.svc.cluster.local"), ("db.x.svc.cluster.local", 3))

    def test_answers(self):
        def feed_late():
            self.edge.feed(frame(BEGIN))  # The server is now running, and has a query but no records.
            self.feed_all("a.x.svc.cluster.local", "b.x.svc.cluster.local")

        self.expect("a.x.svc.cluster.local", (0, ["10.1.1.1"]), meanwhile=feed_late)
        self.expect("a.x.svc.cluster.local", (0, ["10.1.1.1"]))
        self.expect("a.x.svc.cluster.local", (0, ["10.1.1.1"]), tcp=True)
        self.expect("c.x.svc.cluster.local", (3, []))
        self.feed_all("b.x.svc.cluster.local")
        self.expect("a.x.svc.cluster.local", (3, []))
        self.edge.feed(frame(NAME, name("b.x.svc.cluster.local")))
        self.expect("b.x.svc.cluster.local", (3, []))

    def test_keeps_serving_without_an_agent(self):
        self.feed_all("a.x.svc.cluster.local")
        self.expect("a.x.svc.cluster.local", (0, ["10.1.1.1"]))
        self.edge.agent.close()
        self.expect("a.x.svc.cluster.local", (0, ["10.1.1.1"]))
        self.edge.connect()
        self.feed_all("b.x.svc.cluster.local")
        self.expect("a.x.svc.cluster.local", (3, []))

    @unittest.skipUnless(os.geteuid() == 0, "stops one thread with ptrace")
    def test_does_not_wait_for_the_proxy(self):
        seize, interrupt, detach = 0x4206, 0x4207, 17
        ptrace, pid = ctypes.CDLL(None).ptrace, self.edge.process.pid
        self.feed_all("a.x.svc.cluster.local")
        self.assertEqual((ptrace(seize, pid, None, None), ptrace(interrupt, pid, None, None)), (0, 0))
        os.waitpid(pid, os.WUNTRACED)
        try:
            self.expect("a.x.svc.cluster.local", (0, ["10.1.1.1"]))
            self.expect("a.x.svc.cluster.local", (0, ["10.1.1.1"]), tcp=True)
        finally:
            ptrace(detach, pid, None, None)

    def test_nonsense(self):
        self.feed_all("a.x.svc.cluster.local")
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
            for size in range(64):
                client.sendto(os.urandom(size), ("127.0.0.1", self.edge.port))
        with socket.create_connection(("127.0.0.1", self.edge.port), 5) as client:
            client.sendall(b"\xff" * 100)
            self.assertRaises(ConnectionResetError, client.recv, 1)  # The server has read only the length.
        self.edge.feed(b"\xff" * 100)
        self.edge.connect()
        self.feed_all("a.x.svc.cluster.local")
        self.expect("a.x.svc.cluster.local", (0, ["10.1.1.1"]))

    def test_has_no_privileges(self):
        self.feed_all("a.x.svc.cluster.local")
        self.expect("a.x.svc.cluster.local", (0, ["10.1.1.1"]))
        with open(f"/proc/{self.edge.process.pid}/status", encoding="ascii") as file:
            status = dict(line.split(":", 1) for line in file)
        self.assertNotIn("0", status["Uid"].split())
        self.assertEqual(int(status["CapEff"], 16) | int(status["CapPrm"], 16), 0)
        self.assertEqual(status["NoNewPrivs"].strip(), "1")
        process = pathlib.Path(f"/proc/{self.edge.process.pid}")
        if "libasan" not in (process / "maps").read_text():  # see src/ingress/process/sandbox.h
            self.assertEqual([path.name for path in (process / "root").rglob("*")], [])
            self.assertRegex((process / "limits").read_text(), r"Max address space +1073741824 ")

    def test_replaced_without_a_lost_query(self):
        self.feed_all("a.x.svc.cluster.local")
        self.expect("a.x.svc.cluster.local", (0, ["10.1.1.1"]))
        codes = []

        def keep_asking():
            while len(codes) < 2000:
                codes.append(ask(self.edge.port, "a.x.svc.cluster.local")[0])

        thread = threading.Thread(target=keep_asking)
        thread.start()
        old = self.edge.replace()
        self.feed_all("a.x.svc.cluster.local")
        thread.join()
        old.wait(10)
        self.assertEqual(set(codes), {0})


@unittest.skipUnless(os.geteuid() == 0, "binds port 53")
class Forwarding(unittest.TestCase):
    def setUp(self):
        self.server = self.bind(socket.inet_ntoa(b"\x7f" + bytes(random.choices(range(1, 255), k=3))), 53)

    def bind(self, ip, port=0):
        udp = self.enterContext(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        udp.settimeout(30)
        udp.bind((ip, port))
        return udp

    def start(self, files_max=None, clients=()):
        self.edge = edge = Edge(EXE, files_max)
        self.addCleanup(edge.close)
        resolver = f"nameserver {self.server.getsockname()[0]}\noptions timeout:30\n".encode()
        edge.feed(frame(BEGIN), frame(DOMAIN, b"", text("cluster.local")), frame(RESOLVER, b"", resolver), *clients, frame(END))
        self.address = edge.sockets[1].getsockname()

    def send(self, client, *queries):
        """Returns once the proxy has read the queries, with the codes of any replies."""
        marker, codes = question("cluster.local"), []
        for query in (*queries, marker):
            client.sendto(query, self.address)
        while not (reply := client.recv(4096))[12:].startswith(marker[12:]):
            codes.append(reply[3] & 15)
        return codes

    def answer(self, query, source):
        self.server.sendto(query[:2] + b"\x81\x83" + query[4:], source)

    def test_equal_queries_are_forwarded_once(self):
        self.start()
        client, queries = self.bind("127.0.0.1"), [question("a.example") for _ in range(10)]
        self.send(client, *queries)
        self.answer(*self.server.recvfrom(4096))
        self.assertEqual([client.recv(4096)[:4] for _ in queries], [query[:2] + b"\x81\x83" for query in queries])

    def test_pipelined_queries_take_turns_with_other_clients(self):
        self.start()
        flood, other = (self.enterContext(socket.create_connection(("127.0.0.1", self.edge.port), 60)) for _ in range(2))
        self.send(self.bind("127.0.0.1"))
        self.edge.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.edge.process.pid, os.WUNTRACED)
        for link, hosts in (flood, [f"f{i}.example" for i in range(50)]), (other, ["other.example"]):
            link.sendall(b"".join(struct.pack(">H", len(query)) + query for query in map(question, hosts)))
        self.edge.process.send_signal(signal.SIGCONT)
        self.assertIn(b"other", b"".join(self.server.recv(4096) for _ in range(5)).lower())

    def test_a_pod_cannot_probe_for_the_id(self):
        self.start()
        client = self.bind("127.0.0.1")
        self.send(client, question("a.example"))
        self.assertEqual(self.send(client, self.server.recv(4096)), [])

    def test_its_own_query_is_refused(self):
        with unittest.mock.patch("rig.same_port", return_value=(self.server, socket.create_server(("127.0.0.1", 0)))):
            self.start()
        client = self.bind("127.0.0.1")
        client.sendto(question("a.example"), self.address)
        self.assertEqual(client.recv(4096)[3] & 15, 5)

    def test_leaves_descriptors_for_the_ingress(self):
        self.start(files_max=1024)
        descriptors = pathlib.Path(f"/proc/{self.edge.process.pid}/fd")
        self.send(self.bind("127.0.0.1"))
        idle_count = len(list(descriptors.iterdir()))
        for pod in range(2, 12):
            self.send(self.bind(f"127.0.0.{pod}"), *(question(f"{pod}-{i}.example") for i in range(64)))
        self.assertLessEqual(len(list(descriptors.iterdir())) - idle_count, 1024 // 4)

    def test_busy_pods_leave_room_for_others(self):
        self.start()
        for pod in range(2, 7):
            client = self.bind(f"127.0.0.{pod}")
            for _ in range(9):
                self.send(client, *[question("a.example")] * 64)
        self.assertEqual(self.send(self.bind("127.0.0.1"), question("b.example")), [])
        self.assertEqual(limits_reached(self.edge), {"dns_queries"})

    def test_the_pods_of_a_namespace_use_one_share(self):
        self.start(clients=[frame(DNS_CLIENT, bytes([127, 0, 0, pod]), text("") + text("shop")) for pod in range(2, 42)])
        for pod in range(2, 42):
            client = self.bind(f"127.0.0.{pod}")
            codes = [code for _ in range(2) for code in self.send(client, *[question("a.example")] * 64)]
        self.assertEqual(codes, [2] * 128)
        self.assertEqual(self.send(self.bind("127.0.0.1"), *[question("b.example")] * 64), [])

    def test_a_flood_of_connections_does_not_close_those_of_another_namespace(self):
        self.start(files_max=1024, clients=[frame(DNS_CLIENT, bytes([127, 0, 0, pod]), text("") + text("shop")) for pod in range(2, 42)])

        def query_over_tcp(pod, host):
            client = self.enterContext(socket.create_connection(("127.0.0.1", self.edge.port), 30, (f"127.0.0.{pod}", 0)))
            client.sendall(struct.pack(">H", len(query := question(host))) + query)
            return client

        waiting = query_over_tcp(1, "a.example")
        forwarded = self.server.recvfrom(4096)
        for pod in range(2, 42):
            self.assertTrue(query_over_tcp(pod, "cluster.local").recv(4096))
        self.answer(*forwarded)
        self.assertEqual(waiting.recv(4096)[4:6], b"\x81\x83")


if __name__ == "__main__":
    unittest.main()
