#!/usr/bin/env python3
"""The API proxy (src/ingress/process/api_process.c) in front of a fake agent that records every byte it is sent."""

import contextlib
import queue
import resource
import select
import signal
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import threading
import time
import unittest

from hostile import hello
from rig import make_certificate, start_api_proxy

EXE = sys.argv.pop(1)
ASK, CHANNEL = b"\1", b"\2"
TOKEN = b"Authorization: Bearer good\r\n"
CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"


def request(path, headers=b"", method=b"GET"):
    return method + b" " + path + b" HTTP/1.1\r\nHost: x\r\n" + headers + b"\r\n"


def response(status, body=b"", headers=b""):
    return b"HTTP/1.1 %d X\r\n%sContent-Length: %d\r\n\r\n%s" % (status, headers, len(body), body)


def read_head(link):
    head = b""
    while not head.endswith(b"\r\n\r\n") and (byte := link.recv(1)):
        head += byte
    return head


def h2_frame(kind, flags, stream, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def h2_requests(count):
    """Sends GET / on `count` streams, encoded with HPACK's static table."""
    return PREFACE + h2_frame(4, 0, 0) + b"".join(h2_frame(1, 5, 2 * i + 1, b"\x82\x87\x84\x01\x01x") for i in range(count))


class ApiProxy(unittest.TestCase):
    def setUp(self):
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        self.context = ssl._create_unverified_context()
        self.channels, self.busy = queue.Queue(), False
        self.process, self.control, self.port = start_api_proxy(EXE, make_certificate("x"))
        self.addCleanup(self.process.kill)
        self.agent = threading.Thread(target=self.give_channels)
        self.agent.start()

    def tearDown(self):
        self.control.shutdown(socket.SHUT_RDWR)
        self.agent.join()
        self.control.close()
        while not self.channels.empty():
            self.channels.get().close()
        self.assertEqual(self.process.wait(30), 0, "it exits when the agent is gone")

    def give_channels(self):
        with contextlib.suppress(OSError):
            while self.control.recv(100) == ASK:
                if self.busy:
                    self.control.send(CHANNEL)
                    continue
                ours, theirs = socket.socketpair()
                ours.settimeout(30)
                self.channels.put(ours)
                with theirs:
                    socket.send_fds(self.control, [CHANNEL], [theirs.fileno()])

    def connect(self, source="127.0.0.1", tls=True):
        link = socket.create_connection(("127.0.0.1", self.port), 30, (source, 0))
        return self.enterContext(self.context.wrap_socket(link) if tls else link)

    def accept(self):
        """Returns the channel and head of the agent's next request. The proxy closes channels that it no longer needs."""
        while True:
            channel = self.enterContext(self.channels.get(timeout=30))
            if head := read_head(channel):
                return channel, head

    def exchange(self, link, headers=TOKEN, reply=CONTINUE + response(200)):
        """Sends a request that must arrive on a new channel, and returns that channel."""
        link.sendall(request(b"/api", headers))
        channel, head = self.accept()
        self.assertIn(headers, head)
        channel.sendall(reply)
        self.assertIn(b" 200 ", read_head(link))
        return channel

    def authenticate(self, link):
        channel = self.exchange(link, reply=CONTINUE + response(200, headers=b"Connection: close\r\n"))
        self.assertEqual(channel.recv(1), b"")

    def curl(self, *arguments):
        return self.enterContext(subprocess.Popen(
            ["curl", "-sk", "-m", "30", "-w", " %{http_code} %{http_version}", f"https://127.0.0.1:{self.port}/a", *arguments],
            stdout=subprocess.PIPE))

    def upload(self, version):
        file = self.enterContext(tempfile.NamedTemporaryFile())
        file.write(b"x" * 2000000)
        file.flush()
        return self.curl(version, "-H", "Expect:", "--data-binary", "@" + file.name)

    def test_the_body_of_an_unauthenticated_request_never_reaches_the_agent(self):
        for option, version in ("--http1.1", b"1.1"), ("--http2", b"2"):
            curl = self.upload(option)
            channel, _ = self.accept()
            channel.sendall(response(401, b"no"))
            self.assertEqual(channel.recv(1), b"")
            self.assertEqual(curl.stdout.read(), b"no 401 " + version)

    def test_the_body_follows_when_the_agent_accepts_the_credentials(self):
        for option, version in ("--http1.1", b"1.1"), ("--http2", b"2"):
            curl = self.upload(option)
            channel, head = self.accept()
            self.assertIn(b"Expect: 100-continue\r\n", head)
            channel.sendall(CONTINUE)
            with channel.makefile("rb") as body:
                self.assertEqual(body.read(2000000), b"x" * 2000000)
            channel.sendall(response(201, b"yes"))
            self.assertEqual(curl.stdout.read(), b"yes 201 " + version)

    def test_a_client_that_waits_is_told_to_continue_by_the_agent(self):
        link = self.connect()
        link.sendall(request(b"/a", b"Expect: 100-continue\r\nContent-Length: 2\r\n", b"POST"))
        self.accept()[0].sendall(CONTINUE)
        self.assertEqual(read_head(link), CONTINUE)
        curl = self.curl("--http2", "-H", "Expect: 100-continue", "--expect100-timeout", "100", "-d", "ab")
        channel, _ = self.accept()
        channel.sendall(CONTINUE)
        self.assertEqual(channel.recv(2), b"ab")
        channel.sendall(response(201))
        self.assertEqual(curl.stdout.read(), b" 201 2")

    def test_a_channel_is_reused_until_it_is_idle(self):
        link = self.connect()
        link.sendall(request(b"/api", TOKEN) + request(b"/a", TOKEN + b"Content-Length: 2\r\n", b"PUT") + b"ab")
        channel, _ = self.accept()
        channel.sendall(CONTINUE + response(200))
        self.assertNotIn(b"Expect", read_head(channel))
        self.assertEqual(channel.recv(2), b"ab")
        channel.sendall(response(201))
        self.assertIn(b" 200 ", read_head(link))
        self.assertIn(b" 201 ", read_head(link))
        self.assertEqual(channel.recv(1), b"")

    def test_a_channel_serves_one_connection_and_one_user(self):
        link = self.connect()
        for headers in (TOKEN, b"", b"Authorization: Bearer other\r\n", TOKEN * 2, TOKEN + b"Impersonate-User: a\r\n",
                        TOKEN + b"Impersonate-Group: a\r\n"):
            self.exchange(link, headers)
        for _ in range(40):  # A new connection may get the memory of a closed one.
            with self.connect() as other:
                self.exchange(other)

    def test_a_channel_is_not_reused_without_authentication_or_after_stray_bytes(self):
        link = self.connect()
        self.exchange(link, reply=response(200))
        self.exchange(link, reply=CONTINUE + response(200) + response(500))
        channel = self.exchange(link)
        with contextlib.suppress(ConnectionError):
            channel.sendall(response(500))
            self.assertEqual(channel.recv(1), b"")
        self.exchange(link)

    def test_malformed_requests_stop_at_the_proxy(self):
        for headers in b"A: b\nC: d\r\n", b"A : b\r\n", b"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n":
            link = self.connect()
            link.sendall(request(b"/a", headers))
            self.assertIn(b" 400 ", read_head(link))
        self.assertTrue(self.channels.empty())

    def test_bytes_after_an_upgrade_pass_only_after_a_101(self):
        upgrade = request(b"/exec", b"Connection: Upgrade\r\nUpgrade: SPDY/3.1\r\n") + b"\x80early"
        link = self.connect()
        link.sendall(upgrade)
        channel, _ = self.accept()
        channel.sendall(CONTINUE + response(403))
        self.assertEqual(channel.recv(1), b"")
        link = self.connect()
        link.sendall(upgrade)
        channel, _ = self.accept()
        channel.sendall(CONTINUE + b"HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n!")
        self.assertIn(b" 101 ", read_head(link))
        self.assertEqual((link.recv(1), channel.recv(100)), (b"!", b"\x80early"))

    def test_a_client_that_does_not_read_slows_the_agent_down(self):
        link = self.connect()
        link.sendall(request(b"/logs"))
        channel, _ = self.accept()
        channel.sendall(CONTINUE + b"HTTP/1.1 200 X\r\nContent-Length: 1000000000\r\n\r\n")
        channel.settimeout(0.3)
        with self.assertRaises(TimeoutError):
            for _ in range(1000):
                channel.sendall(b"x" * 65536)

    def test_an_agent_without_capacity_or_response_is_reported(self):
        curl = self.curl()
        self.accept()[0].close()
        self.assertRegex(curl.stdout.read(), rb"(?s)The agent closed.* 502 2")
        self.busy = True
        self.assertRegex(self.curl().stdout.read(), rb"(?s)too many.* 503 2")

    def test_a_flood_displaces_neither_authenticated_clients_nor_other_addresses(self):
        known, newcomer = self.connect("127.0.0.2"), self.connect("127.0.0.3")
        self.authenticate(known)
        flood = [self.connect("127.0.0.2", tls=False) for _ in range(1200)]
        self.authenticate(newcomer)
        poll = select.poll()
        for link in flood:
            poll.register(link, select.POLLIN)
        while len(poll.poll(0)) < len(flood) - 128:
            time.sleep(0.1)
        self.assertLess(len(poll.poll(0)), len(flood), "the pool shrinks before connections time out")
        self.authenticate(known)
        self.authenticate(self.connect("127.0.0.2"))

    def test_no_waiting_state_of_anonymous_clients_locks_out_a_user(self):
        """The flood comes from the user's own address, as behind a load balancer."""
        known = self.connect()
        self.authenticate(known)
        no_window = PREFACE + h2_frame(4, 0, 0, struct.pack(">HI", 4, 0))
        states = [(False, hello("x")[:20]), (False, hello("x")), (True, b"GET / HTTP/1.1\r\n"),
                  (True, no_window + h2_frame(1, 0, 1, b"\x82")), (True, request(b"/a", b"Content-Length: 9\r\n", b"POST")),
                  (True, no_window + h2_frame(1, 5, 1, b"\x82\x87\x84\x01\x01x"))]
        for index, (tls, data) in enumerate(states):
            flood = [self.connect(tls=tls) for _ in range(200 if tls else 1100)]
            for link in flood:
                with contextlib.suppress(OSError):
                    link.sendall(data)
            for link in known, self.connect():
                link.sendall(request(b"/api", TOKEN))
                # The agent decides each request as soon as it has the head.
                while TOKEN not in (accepted := self.accept())[1]:
                    with contextlib.suppress(OSError):
                        accepted[0].sendall(response(401, bytes(20000)))
                accepted[0].sendall(CONTINUE + response(200, headers=b"Connection: close\r\n"))
                self.assertIn(b" 200 ", read_head(link), index)
            for link in flood:
                link.close()

    def test_a_full_backlog_does_not_delay_or_displace_a_handshake(self):
        self.authenticate(self.connect())
        self.process.send_signal(signal.SIGSTOP)
        link = self.enterContext(self.context.wrap_socket(self.connect(tls=False), do_handshake_on_connect=False))
        link.setblocking(False)
        self.assertRaises(ssl.SSLWantReadError, link.do_handshake)
        for _ in range(1500):
            self.connect(tls=False)
        self.process.send_signal(signal.SIGCONT)
        link.settimeout(30)
        self.authenticate(link)

    def test_unauthenticated_streams_hold_few_of_the_agents_connections(self):
        known = self.connect()
        self.authenticate(known)
        for _ in range(20):
            self.connect("127.0.0.2").sendall(h2_requests(128))
        held = []
        while len(held) < 32:  # The pool closes whole connections, and their requests with them.
            held.append(self.accept()[0])
            held = [channel for channel in held if not select.select([channel], [], [], 0)[0]]
        known.sendall(request(b"/api", TOKEN))
        while TOKEN not in (accepted := self.accept())[1]:
            held.append(accepted[0])
        self.assertLessEqual(sum(not select.select([channel], [], [], 0)[0] for channel in held), 32)


unittest.main()
