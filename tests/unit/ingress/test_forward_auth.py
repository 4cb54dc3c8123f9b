#!/usr/bin/env python3
"""auth-url and auth-signin in the ingress proxy."""

import http.client
import http.server
import json
import socket
import subprocess
import sys
import threading
import unittest

from rig import BEGIN, END, ON_DEMAND, Edge, access, backend, frame, routes

EXE = sys.argv.pop(1)


class Server(http.server.ThreadingHTTPServer):
    """Records each request. As an authentication server, it responds with the status in the cookie."""

    daemon_threads = True

    def __init__(self, authenticates):
        self.authenticates, self.seen = authenticates, []
        self.holding, self.closed = threading.Event(), threading.Event()
        super().__init__(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *arguments):
        """Suppresses the request log."""

    def do_GET(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append((self.command, self.path, self.headers, self.body, self.client_address))
        order = self.headers.get("Cookie", "401") if self.server.authenticates else "200"
        if order == "hold":
            self.server.holding.set()
            self.rfile.read(1)
            self.server.closed.set()
        if not order.isdigit():
            self.wfile.write(b"" if order != "garbage" else b"200 OK\r\n\r\n")
            self.close_connection = True
            return
        fields = "X-User: ann\r\nX-Other: 1\r\nSet-Cookie: a=1\r\nSet-Cookie: b=2\r\nWWW-Authenticate: Bearer\r\n" * self.server.authenticates
        self.wfile.write(f"HTTP/1.1 {order} X\r\n{fields}Content-Length: 2\r\n\r\nok".encode())

    do_POST = do_GET


def forward(path="/auth?a=b", host="auth.me.svc", to="auth", fields="X-User,X-Groups", signin="", **rules):
    return access(forward=(path, host, to, "GET", fields, signin), **rules)


class ForwardAuth(unittest.TestCase):
    def setUp(self):
        self.edge, self.pod, self.auth = Edge(EXE), Server(False), Server(True)

    def tearDown(self):
        self.assertIsNone(self.edge.process.poll())
        self.edge.close()
        for server in self.pod, self.auth:
            server.shutdown()
            server.server_close()

    def feed(self, rules, *frames, path="/"):
        """Protects the path with the rules."""
        self.edge.feed(frame(BEGIN), backend("main", self.pod.server_address), backend("auth", self.auth.server_address),
                       routes("me/web", ("web", path, False, "main"), rules_of_access=rules), *frames, frame(END))

    def ask(self, path="/", body=None, fields=(), **headers):
        client = http.client.HTTPConnection("127.0.0.1", self.edge.http, timeout=60)
        self.addCleanup(client.close)
        client.request("GET" if body is None else "POST", path, body, {"Host": "web", **dict(fields), **headers})
        response = client.getresponse()
        response.read()
        return response

    def test_only_success_admits_a_request(self):
        self.feed(forward())
        for order, status in ("401", 401), ("403", 403), ("302", 500), ("404", 500), ("503", 500), ("close", 500), ("garbage", 500):
            self.assertEqual(self.ask(Cookie=order).status, status, order)
        self.assertEqual(self.ask().getheader("WWW-Authenticate"), "Bearer")
        self.feed(forward(to="nobody"))
        self.assertEqual(self.ask(Cookie="200").status, 500)
        self.assertEqual(self.pod.seen, [])
        self.feed(forward())
        self.assertEqual(self.ask(Cookie="202").status, 200)

    def test_the_server_gets_a_description_that_the_client_cannot_forge(self):
        self.feed(forward())
        forged = ["X-Original-URL", "X_Original_URL", "X-Original-URI", "X-Original-Method", "X-Forwarded-Uri", "X-Forwarded-Method",
                  "X-Forwarded-Host", "X-Real-IP", "X-Auth-Request-Redirect"]
        self.ask("/a?b", bytes(300000), dict.fromkeys(forged, "forged"), Cookie="200", Host="WEB.:8080")
        method, path, headers, body, _ = self.auth.seen[0]
        self.assertEqual((method, path, body), ("GET", "/auth?a=b", b""))
        self.assertEqual([name for name, value in headers.items() if value == "forged"], ["X-Original-Forwarded-Host"])
        self.assertEqual([headers.get_all(name) for name in ("Host", "X-Original-URL", "X-Original-Method", "X-Real-IP")],
                         [["auth.me.svc"], ["http://web:8080/a?b"], ["POST"], ["127.0.0.1"]])
        self.assertEqual(len(self.pod.seen[0][3]), 300000)

    def test_the_pod_gets_only_the_identity_that_the_server_states(self):
        forged = dict.fromkeys(["x-user", "X_User", "X-Groups"], "root")
        self.feed(forward())
        response = self.ask(fields=forged, Cookie="200", Connection="X-User")
        self.assertEqual(response.headers.get_all("Set-Cookie"), ["a=1", "b=2"])
        headers = self.pod.seen[0][2]
        self.assertEqual((headers.get_all("X-User"), headers["X-Other"]), (["ann"], None))
        self.feed(forward(allow=["127.0.0.1"], satisfy_any=True))
        self.assertEqual(self.ask(fields=forged).status, 200)
        self.assertEqual(len(self.auth.seen), 1)
        self.assertNotIn("root", json.dumps([seen[2].items() for seen in self.pod.seen]))

    def test_a_model_gets_the_identity_from_its_endpoint(self):
        def model(name, order, rules):
            return routes(f"me/{name}", ("llm", "/", False, "main"), order=order, model=name, paths="/", rules_of_access=rules)

        self.feed(access(), model("first", 1, forward()), model("plain", 2, access()), model("own", 3, forward(fields="X-Other")))
        forged = dict.fromkeys(["x-user", "X_User", "X-Groups"], "root")
        for name, identity in ("first", (["ann"], None)), ("plain", (["ann"], None)):
            response = self.ask(body=json.dumps({"model": name}), fields=forged, Host="llm", Cookie="200")
            self.assertEqual(response.headers.get_all("Set-Cookie"), ["a=1", "b=2"], name)
            headers = self.pod.seen[-1][2]
            self.assertEqual((headers.get_all("X-User"), headers.get_all("X-Other")), identity, name)
            self.assertNotIn("root", headers.values())
        self.assertEqual(len(self.auth.seen), 2)
        self.assertEqual(self.ask(body='{"model": "own"}', Host="llm", Cookie="200").status, 503)

    def test_signin(self):
        self.feed(forward(signin="$scheme://$host/$request_method?$pass_access_scheme,$http_host,$best_http_host,$request_uri,$escaped_request_uri"))
        response = self.ask("/a?b=%20", Host="web:81")
        self.assertEqual((response.status, response.getheader("Location"), response.getheader("Set-Cookie")),
                         (302, "http://web/GET?http,web:81,web:81,/a?b=%20,%2Fa%3Fb%3D%2520", "a=1, b=2"))
        self.assertEqual(self.ask("/" * 8000).status, 401)
        self.assertEqual(self.ask(Cookie="403").status, 403)

    def test_a_server_behind_an_ingress_must_be_the_namespaces_own_route(self):
        def server(host, path, to="auth", **options):
            return routes("any/auth", (host, path, False, to), **options)
        for host, others, status in [
                ("", [server("web", "/auth")], 200),
                ("login", [server("login", "/")], 200),
                ("", [], 500),
                ("", [server("web", "/", "main")], 500),
                ("web", [server("web", "/", "main")], 500),
                ("login", [server("", "/", "main")], 500),
                ("login", [server("login", "/auth", owner="other")], 500),
                ("", [server("web", "/auth", rules_of_access=access(allow=["192.0.2.1"]))], 500),
                ("", [server("web", "/auth", rules_of_access=forward(host="", to=""))], 500)]:
            self.feed(forward(host=host, to=""), *others, path="/app")
            self.assertEqual(self.ask("/app", Cookie="200").status, status, (host, others))
        self.assertEqual([seen[2]["Host"] for seen in self.auth.seen], ["web", "login"])

    def test_the_proxy_does_not_respond_for_a_server_that_sleeps(self):
        self.feed(forward(host="login", to=""), frame(ON_DEMAND, b"r/any/auth", b"m"), routes("any/auth", ("login", "/", False, "asleep")))
        wake = threading.Timer(0.5, self.edge.feed, [backend("asleep", self.auth.server_address)])
        wake.start()
        response = self.ask(fields={"X-Prometheus-Scrape-Timeout-Seconds": "9"})
        wake.join()
        self.assertEqual((response.status, self.pod.seen), (401, []))

    def test_a_canary_with_another_server_gets_no_requests(self):
        for rules, count in (forward(path="/admins"), 1), (forward(), 2):
            self.feed(forward(), routes("me/canary", ("web", "/", False, "auth"), canary=(100, 100, "", "", ""), rules_of_access=rules))
            self.auth.seen.clear()
            self.assertEqual(self.ask(Cookie="200").status, 200)
            self.assertEqual(len(self.auth.seen), count)

    def test_each_request_of_a_connection_is_checked(self):
        self.feed(forward())
        with socket.create_connection(("127.0.0.1", self.edge.http), 60) as client:
            client.sendall("".join(f"GET / HTTP/1.1\r\nHost: web\r\nCookie: {order}\r\n\r\n" for order in ("200", "401", "200\r\nConnection: close")).encode())
            responses = client.makefile().read().split("HTTP/1.1 ")[1:]
        self.assertEqual([response[:3] for response in responses], ["200", "401", "200"])
        self.assertEqual(len({seen[4] for seen in self.auth.seen}), 1, "the connection to the server was not reused")
        for order in "200", "403":
            self.assertEqual(subprocess.check_output(["curl", "-sS", "--http2-prior-knowledge", "-H", "Host: web", "-H", f"Cookie: {order}",
                                                      "-o", "/dev/null", "-w", "%{http_code}", f"http://127.0.0.1:{self.edge.http}/"], text=True), order)

    def test_a_client_that_leaves_cancels_its_subrequest(self):
        self.feed(forward())
        with socket.create_connection(("127.0.0.1", self.edge.http), 60) as client:
            client.sendall(b"GET / HTTP/1.1\r\nHost: web\r\nCookie: hold\r\n\r\n")
            self.assertTrue(self.auth.holding.wait(60))
        self.assertTrue(self.auth.closed.wait(60))
        self.assertEqual(self.ask(Cookie="200").status, 200)
        self.assertEqual(len(self.pod.seen), 1)


if __name__ == "__main__":
    unittest.main()
