#!/usr/bin/env python3
"""The ingress proxy keeps a client with one pod, by a cookie."""

import http.client
import struct
import subprocess
import sys
import unittest

from access_rig import Pod
from rig import BEGIN, END, LIMIT, PEERS, Edge, backend, frame, listen, routes, sized

EXE = sys.argv.pop(1)


class Affinity(unittest.TestCase):
    def setUp(self):
        self.pods = {name: Pod(name) for name in "abc"}
        for pod in self.pods.values():
            self.addCleanup(pod.server_close)
            self.addCleanup(pod.shutdown)
        self.edge = self.start()

    def start(self, *frames):
        edge = Edge(EXE)
        self.addCleanup(edge.close)
        edge.feed(frame(BEGIN), self.backend("web", "ab"), routes("me/ui", ("", "/ui", False, "web"), affinity=("route", "", "; Max-Age=9")),
                  *frames, frame(END))
        return edge

    def backend(self, key, names):
        return backend(key, *(self.pods[name].server_address for name in names))

    def browse(self, cookie="", edge=None):
        """Returns the pod's name and the new cookie."""
        client = http.client.HTTPConnection("127.0.0.1", (edge or self.edge).http, timeout=30)
        self.addCleanup(client.close)
        client.request("GET", "/ui/page", headers={"Cookie": "other=1; " + (cookie or "").partition(";")[0]})
        response = client.getresponse()
        return response.read().decode()[0], response.getheader("Set-Cookie")

    def test_every_proxy_sends_a_client_to_its_pod(self):
        cookies = dict(self.browse() for _ in range(2))
        self.assertRegex(cookies["a"], r"^route=[0-9a-f]{16}; Path=/ui; Max-Age=9; HttpOnly$")
        for edge in self.edge, self.start(self.backend("web", "cba")):
            for name in "aaabbb":
                self.assertEqual(self.browse(cookies[name], edge), (name, None))

    def test_the_largest_head_reaches_an_http2_client_with_the_cookie(self):
        pod = self.enterContext(listen())
        pod.settimeout(30)
        self.edge.feed(backend("web", pod.getsockname()))
        for fields in [b"x: 1\r\n"] * 127, [b"x: " + b"1" * 32700 + b"\r\n"]:
            command = ["curl", "-si", "-m20", "--http2-prior-knowledge", f"127.0.0.1:{self.edge.http}/ui"]
            with subprocess.Popen(command, stdout=subprocess.PIPE) as curl, pod.accept()[0] as connection:
                connection.recv(4096)
                connection.sendall(b"HTTP/1.0 200 OK\r\n" + b"".join(fields) + b"Content-Length: 2\r\n\r\nok")
                response = curl.stdout.read()
            self.assertIn(b"".join(fields) + b"content-length: 2\r\nset-cookie: route=", response)
            self.assertTrue(response.endswith(b"\r\n\r\nok"))

    def test_a_client_moves_once_if_its_pod_is_gone(self):
        cookies = dict(self.browse() for _ in range(2))
        self.assertIsNotNone(self.browse("route=nonsense")[1])
        self.edge.feed(self.backend("web", "b"))
        self.assertEqual(self.browse(cookies["a"]), ("b", cookies["b"]))
        self.pods["a"].shutdown()
        self.pods["a"].server_close()
        self.edge.feed(self.backend("web", "ab"))
        self.assertEqual(self.browse(cookies["a"]), ("b", cookies["b"]))

    def test_a_concurrency_limit_keeps_the_pod(self):
        self.pods["b"] = Pod("b", "127.0.0.2")  # The coordinator tells pods apart by their IP.
        self.addCleanup(self.pods["b"].server_close)
        self.addCleanup(self.pods["b"].shutdown)
        self.edge.feed(self.backend("web", "ab"))
        cookies = dict(self.browse() for _ in range(2))
        peers = sized(b"\xff" * 12 + b"k" * 32) + struct.pack(">IHB", 0x7F000001, self.edge.port, 0)
        self.edge.feed(frame(PEERS, b"", peers), frame(LIMIT, b"web", struct.pack(">I", 1)))
        for name in "aaabbb":
            self.assertEqual(self.browse(cookies[name]), (name, None))

    def test_a_client_stays_with_a_canary_until_that_is_stopped(self):
        def weigh(weight):
            self.edge.feed(self.backend("new", "c"), routes("me/new", ("", "/ui", False, "new"), canary=(100, weight, "", "", "")))

        name, main = self.browse()
        weigh(100)
        canary = self.browse()[1]
        self.assertEqual(self.browse(main), (name, None))
        weigh(1)
        self.assertEqual(self.browse(canary), ("c", None))
        weigh(0)
        self.assertIn(self.browse(canary)[0], "ab")


if __name__ == "__main__":
    unittest.main()
