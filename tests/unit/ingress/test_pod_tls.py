#!/usr/bin/env python3
"""The ingress proxy connects to pods with TLS (backend-protocol HTTPS and GRPCS)."""

import contextlib
import os
import pathlib
import socket
import ssl
import sys
import tempfile
import unittest

from access_rig import Pod, ask
from rig import BEGIN, END, Edge, backend, frame, frame2, listen, make_certificate, routes

EXE = sys.argv.pop(1)
PAIR = make_certificate("unrelated")


def server_context(version=ssl.TLSVersion.TLSv1_3):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.maximum_version = version
    context.set_alpn_protocols(["h2"])
    with tempfile.TemporaryDirectory() as directory:
        path = pathlib.Path(directory) / "pair"
        path.write_text("".join(PAIR))
        context.load_cert_chain(path)
    return context


class PodTls(unittest.TestCase):
    def setUp(self):
        self.pod, self.edge = self.enterContext(listen()), Edge(EXE)
        self.pod.settimeout(60)
        self.addCleanup(self.edge.close)
        self.edge.feed(frame(BEGIN), backend("web", self.pod.getsockname()), routes("plain", ("plain", "/", False, "web")),
                       routes("tls", ("tls", "/", False, "web"), tls=True), routes("h2", ("h2", "/", False, "web"), tls=True, h2=True), frame(END))

    def send(self, host):
        client = self.enterContext(socket.create_connection(("127.0.0.1", self.edge.http), 60))
        client.sendall(b"GET / HTTP/1.1\r\nHost: %s\r\n\r\n" % host)
        return self.enterContext(client.makefile("rb"))

    def accept(self, context=None):
        link = self.pod.accept()[0]
        link.settimeout(60)
        return self.enterContext(context.wrap_socket(link, server_side=True) if context else link)

    def serve(self, link, client, body=b"ok"):
        self.assertTrue(link.recv(65536).startswith(b"GET / "))
        link.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(body) + body)
        while client.readline() != b"\r\n":
            continue
        self.assertEqual(client.read(len(body)), body)

    def test_connections_are_reused_only_with_their_protocol(self):
        client = self.send(b"tls")
        secure = self.accept(server_context(ssl.TLSVersion.TLSv1_2))
        self.assertIsNone(secure.selected_alpn_protocol())
        self.serve(secure, client, b"a" * 50000)
        client = self.send(b"plain")
        plain = self.accept()
        self.serve(plain, client)
        self.serve(secure, self.send(b"tls"))
        self.serve(plain, self.send(b"plain"))

    def test_grpc_negotiates_http2_and_abandons_a_stalled_handshake(self):
        client = self.send(b"h2")
        self.accept()
        link = self.accept(server_context())
        self.assertEqual(link.selected_alpn_protocol(), "h2")
        received = b""
        while b"\x82\x87" not in received:  # GET and https, in HPACK
            received += link.recv(65536) or self.fail("closed")
        link.sendall(frame2(4, 0, 0) + frame2(1, 5, 1, b"\x89"))
        self.assertIn(b" 204 ", client.readline())

    def test_a_failed_handshake_is_retried_on_another_pod(self):
        other = Pod("other")
        self.addCleanup(other.server_close)
        self.addCleanup(other.shutdown)
        other.socket = server_context().wrap_socket(other.socket, server_side=True)
        self.edge.feed(backend("web", self.pod.getsockname(), other.server_address))
        clients = [self.send(b"tls") for _ in range(2)]
        self.accept().sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")
        for client in clients:
            self.assertIn(b" 200 ", client.readline())
        self.assertEqual(ask(self.edge.http, body=b"a" * 3000000, Host="tls"), (200, "other 3000000 None"))

    def begin_body_without_length(self, host):
        client = self.send(host)
        link = self.accept(server_context())
        self.assertTrue(link.recv(65536).startswith(b"GET / "))
        link.sendall(b"HTTP/1.1 200 OK\r\n\r\npart\n")
        while (client.readline() or self.fail("closed")) != b"part\n":
            continue
        return client, link

    def test_a_body_without_a_length_ends_with_its_connection(self):
        for ending in (lambda link: link.close(), lambda link: link.unwrap()):
            client, link = self.begin_body_without_length(b"tls")
            with contextlib.suppress(OSError):  # The proxy need not respond to close_notify.
                ending(link)
            self.assertEqual(client.read(), b"")

    def test_a_corrupt_record_is_not_the_end_of_a_body(self):
        client, link = self.begin_body_without_length(b"tls")
        os.write(link.fileno(), b"\x17\x03\x03\x00\x20" + bytes(32))
        self.assertRaises(ConnectionResetError, client.read)

    def test_a_timeout_is_not_the_end_of_a_body(self):
        self.edge.feed(routes("impatient", ("impatient", "/", False, "web"), tls=True, silence_ms=1000))
        client, _ = self.begin_body_without_length(b"impatient")
        self.assertRaises(ConnectionResetError, client.read)

    def test_the_death_of_the_proxy_is_not_the_end_of_a_body(self):
        client, _ = self.begin_body_without_length(b"tls")
        self.edge.process.kill()
        self.assertRaises(ConnectionResetError, client.read)

    def test_a_malformed_request_is_not_the_end_of_a_body(self):
        client = self.enterContext(socket.create_connection(("127.0.0.1", self.edge.http), 60))
        client.sendall(b"POST / HTTP/1.1\r\nHost: plain\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n")
        link, response = self.accept(), self.enterContext(client.makefile("rb"))
        self.assertTrue(link.recv(65536).startswith(b"POST / "))
        link.sendall(b"HTTP/1.1 200 OK\r\n\r\npart\n")
        while (response.readline() or self.fail("closed")) != b"part\n":
            continue
        client.sendall(b"no size\r\n")
        self.assertRaises(ConnectionResetError, response.read)

    def test_a_pod_without_tls_gets_no_plain_request(self):
        client = self.send(b"tls")
        link = self.accept()
        self.assertEqual(link.recv(1), b"\x16")
        link.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")
        self.assertIn(b" 502 ", client.readline())
        while b"accepts TLS connections" not in (client.readline() or self.fail("closed")):
            continue


if __name__ == "__main__":
    unittest.main()
