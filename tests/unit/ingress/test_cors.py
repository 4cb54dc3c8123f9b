#!/usr/bin/env python3
"""The ingress proxy responds to CORS preflight requests, and adds the fields to every other response."""

import http.client
import sys
import unittest

from access_rig import Pod, basic
from rig import BEGIN, END, Edge, access, backend, frame, routes

EXE = sys.argv.pop(1)
SOME = ("https://a.example,https://*.b.example,", "-Access-Control-Max-Age\n+Access-Control-Max-Age: 9\n")


class Cors(unittest.TestCase):
    def setUp(self):
        self.pod, self.edge = Pod("pod"), Edge(EXE)
        self.addCleanup(self.pod.server_close)
        self.addCleanup(self.pod.shutdown)
        self.addCleanup(self.edge.close)
        users = access(users="ann:{PLAIN}secret\n")
        self.edge.feed(frame(BEGIN), backend("web", self.pod.server_address), routes("plain", ("plain", "/", False, "web")),
                       routes("some", ("some", "/", False, "web"), cors=SOME, rules_of_access=users),
                       routes("all", ("all", "/", False, "none"), cors=("*", "")),
                       routes("m1", ("models", "/", False, "web"), model="one", paths="/", cors=SOME),
                       routes("m2", ("models", "/", False, "web"), model="two", paths="/", order=1), frame(END))
        self.client = http.client.HTTPConnection("127.0.0.1", self.edge.http, timeout=60)
        self.addCleanup(self.client.close)

    def ask(self, method, host, origin, body=None, **fields):
        """Returns the status and the allowed origin. All requests share a connection, so none may leave anything behind."""
        self.client.request(method, "/", body, {"Host": host, **({"Origin": origin} if origin else {}), **fields})
        self.response = self.client.getresponse()
        self.body = self.response.read()
        return self.response.status, self.response.getheader("Access-Control-Allow-Origin")

    def test_a_preflight_needs_no_password_and_reaches_no_pod(self):
        self.assertEqual(self.ask("OPTIONS", "some", "https://a.example"), (204, "https://a.example"))
        self.assertEqual(self.response.getheader("Access-Control-Max-Age"), "9")
        self.assertEqual(self.ask("GET", "some", "https://a.example"), (401, "https://a.example"))
        self.assertIn(b"password", self.body)
        self.assertEqual(self.pod.requests, 0)
        self.assertEqual(self.ask("GET", "some", "https://a.example", Authorization=basic("ann:secret")), (200, "https://a.example"))
        self.assertEqual(self.ask("GET", "plain", "https://a.example"), (200, None))

    def test_other_origins_are_not_allowed(self):
        self.assertEqual(self.ask("OPTIONS", "some", "https://X-1.b.example"), (204, "https://X-1.b.example"))
        for origin in ("", "null", "http://a.example", "https://a.example:444", "https://a.example.evil", "xhttps://a.example",
                       "https://b.example", "https://.b.example", "https://x.y.b.example", "https://*.b.example", "https://a.example,"):
            self.assertEqual(self.ask("OPTIONS", "some", origin), (401, None), origin)
            self.assertEqual(self.response.getheader("Vary"), "Origin")

    def test_all_origins_can_read_an_error(self):
        self.assertEqual(self.ask("GET", "all", "https://c.example"), (503, "*"))
        self.assertIsNone(self.response.getheader("Vary"))

    def test_the_oldest_route_of_an_endpoint_decides_for_its_models(self):
        self.assertEqual(self.ask("OPTIONS", "models", "https://a.example"), (204, "https://a.example"))
        for model, status in ("one", 200), ("two", 200), ("three", 404):
            self.assertEqual(self.ask("POST", "models", "https://a.example", f'{{"model":"{model}"}}'), (status, "https://a.example"))

    def test_a_model_server_sees_only_the_origins_that_the_proxy_has_not_allowed(self):
        for origin, seen in ("https://a.example", None), ("https://c.example", "https://c.example"):
            self.assertEqual(self.ask("POST", "models", origin, '{"model":"two"}')[0], 200)
            self.assertEqual(self.pod.last[1]["Origin"], seen)


if __name__ == "__main__":
    unittest.main()
