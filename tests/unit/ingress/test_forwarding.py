#!/usr/bin/env python3
"""The ingress proxy finds the real client behind a trusted proxy or a load balancer, and believes nobody else."""

import contextlib
import re
import socket
import ssl
import struct
import sys
import threading
import unittest

from rig import BEGIN, END, PROXY_PROTOCOL, TRUSTED_PROXIES, Edge, access, backend, certificate, cidrs, frame, frame2, listen, make_certificate, routes

EXE = sys.argv.pop(1)
BALANCER, PROXY, OTHER = "127.0.0.2", "127.0.0.3", "127.0.0.4"
V1 = b"PROXY TCP4 192.0.2.1 192.0.2.9 5000 8080\r\n"
V2 = b"\r\n\r\n\0\r\nQUIT\n"
FORGED = "X-Forwarded-For: 6.6.6.6, 192.0.2.1\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Host: b.example\r\n"


def echo_heads(listener):
    with contextlib.suppress(OSError):
        while True:
            with listener.accept()[0] as connection:
                connection.sendall(b"HTTP/1.1 200 OK\r\n\r\n" + connection.recv(65536))


def request(fields="", path="/"):
    return f"GET {path} HTTP/1.1\r\nHost: a.example\r\nConnection: close\r\n{fields}\r\n".encode()


def read_all(client):
    with contextlib.suppress(ConnectionResetError), client.makefile("rb") as reader:
        return reader.read()
    return b""


def summary(response):
    """Returns what the pod was told about the client, or else the status."""
    values = [re.search(rb"\r\nX-Forwarded-%s: (\S+)" % name, response) for name in (b"For", b"Proto", b"Host", b"Port")]
    return (b" ".join(value[1] for value in values) if all(values) else response[9:12]).decode()


class Forwarding(unittest.TestCase):
    def setUp(self):
        self.edge, pod = Edge(EXE), self.enterContext(listen())
        self.addCleanup(self.edge.close)
        threading.Thread(target=echo_heads, args=(pod,), daemon=True).start()
        self.edge.feed(frame(BEGIN), frame(PROXY_PROTOCOL, b"", cidrs(BALANCER)[4:]), frame(TRUSTED_PROXIES, b"", cidrs(PROXY)[4:]),
                       certificate("a", *make_certificate("a.example"), "a.example"), backend("pod", pod.getsockname()),
                       routes("open", ("", "/", False, "pod")),
                       routes("listed", ("", "/listed", False, "pod"), rules_of_access=access(allow=["192.0.2.1"])), frame(END))

    def connect(self, source, port=None):
        return self.enterContext(socket.create_connection(("127.0.0.1", port or self.edge.http), 30, (source, 0)))

    def ask(self, source, data):
        client = self.connect(source)
        client.sendall(data)
        return summary(read_all(client))

    def test_forwarded_fields_count_only_from_a_trusted_proxy(self):
        self.assertEqual(self.ask(PROXY, request(FORGED, "/listed")), "192.0.2.1 https b.example 443")
        self.assertEqual(self.ask(OTHER, request(FORGED)), f"{OTHER} http a.example 80")
        self.assertEqual(self.ask(BALANCER, V1 + request(FORGED)), "192.0.2.1 http a.example 8080")
        self.assertEqual(self.ask(BALANCER, f"PROXY TCP4 {PROXY} 192.0.2.9 1 80\r\n".encode() + request(FORGED)), "192.0.2.1 https b.example 443")

    def test_the_header_names_the_client(self):
        v6 = socket.inet_pton(socket.AF_INET6, "2001:db8::1") * 2 + struct.pack(">HH", 5000, 443)
        self.assertEqual(self.ask(BALANCER, V1 + request(path="/listed")), "192.0.2.1 http a.example 8080")
        self.assertEqual(self.ask(BALANCER, V2 + b"\x21\x21\0\x24" + v6 + request()), "2001:db8::1 https a.example 443")
        self.assertEqual(self.ask(BALANCER, V2 + b"\x21\x21\0\x24" + v6 + request(path="/listed")), "403")
        self.assertEqual(self.ask(BALANCER, V2 + b"\x20\0\0\0" + request()), f"{BALANCER} http a.example 80")

    def test_only_a_load_balancer_sends_the_header_and_only_once(self):
        self.assertEqual(self.ask(OTHER, V1 + request()), "400")
        self.assertEqual(self.ask(PROXY, V1 + request()), "400")
        self.assertEqual(self.ask(BALANCER, V1 + V1 + request()), "400")
        self.assertEqual(self.ask(BALANCER, request()), "")

    def test_the_header_precedes_tls(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        plain = self.connect(BALANCER, self.edge.https)
        plain.send(V1, socket.MSG_MORE)  # arrives together with the ClientHello
        with context.wrap_socket(plain, server_hostname="a.example") as client:
            client.sendall(request())
            self.assertEqual(summary(read_all(client)), "192.0.2.1 https a.example 8080")

    def test_the_header_precedes_http2(self):
        client = self.connect(BALANCER)
        client.sendall(V1 + b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame2(4, 0, 0) + frame2(1, 5, 1, b"\x82\x86\x84\x41\x01a") + frame2(7, 0, 0, bytes(8)))
        self.assertEqual(summary(read_all(client)), "192.0.2.1 http a 8080")


if __name__ == "__main__":
    unittest.main()
