#!/usr/bin/env python3
"""Basic authentication, address lists and rate limits in the ingress proxy. compare_access.py compares them with nginx."""

import concurrent.futures
import pathlib
import select
import socket
import subprocess
import sys
import unittest

from access_rig import Pod, ask, basic
from rig import BEGIN, END, TRUSTED_PROXIES, Edge, access, backend, cidrs, frame, routes

EXE = sys.argv.pop(1)
USERS = "ann:{PLAIN}secret\n"
SLOW_USERS = "ann:$2y$09$7hhf24ZKy.kGe0hTzhDKSeVDISPsHwOBJ1.cCitbTFTw4LdbypWee\n"  # Each guess takes about 30 ms.
ANN = basic("ann:secret")
CHALLENGE = (401, 'Basic realm=""')


class Access(unittest.TestCase):
    def setUp(self):
        self.edge = Edge(EXE)
        self.pod, self.canary = Pod("main"), Pod("canary")

    def tearDown(self):
        self.edge.close()
        for pod in self.pod, self.canary:
            pod.release.set()
            pod.shutdown()
            pod.server_close()

    def feed(self, *frames, **rules):
        """Protects "/" with the rules."""
        self.edge.feed(frame(BEGIN), backend("main", self.pod.server_address), backend("canary", self.canary.server_address),
                       routes("me/web", ("web", "/", False, "main"), rules_of_access=access(**rules)), *frames, frame(END))

    def ask(self, *arguments, Host="web", **options):
        return ask(self.edge.http, *arguments, Host=Host, **options)

    def send(self, head, source="127.0.0.1"):
        client = socket.create_connection(("127.0.0.1", self.edge.http), 60, (source, 0))
        self.addCleanup(client.close)
        client.sendall(head.encode())
        return client

    def test_a_path_cannot_leave_its_route(self):
        self.feed(routes("me/part", ("part", "/public", False, "main")))
        for path, status in ("a;b", b"200"), ("..;/admin", b"400"), ("..\\admin", b"400"), ("..\xa0", b"400"):
            self.assertEqual(self.send(f"GET /public/{path} HTTP/1.1\r\nHost: part\r\n\r\n").recv(12)[9:], status, path)

    def test_a_password_is_required_and_not_forwarded(self):
        self.feed(users=USERS, realm="a model")
        for value in "", "Basic", "Bearer x", basic("ann"), basic("ann:"), basic("bob:secret"), basic("ann:secret\0"), ANN + "!":
            self.assertEqual(self.ask(Authorization=value), (401, 'Basic realm="a model"'), value)
        self.assertEqual(self.ask("/.well-known/acme-challenge/x")[0], 401)
        self.assertEqual(self.pod.requests, 0)
        for _ in "verified", "remembered":
            self.assertEqual(self.ask(body=b"x" * 300000, Authorization=ANN), (200, "main 300000 None"))
        self.feed(users="ann:{PLAIN}changed")
        self.assertEqual(self.ask(Authorization=ANN), CHALLENGE)
        self.feed(users=USERS, closed=True)
        self.assertEqual(self.ask(Authorization=ANN)[0], 503)

    def test_a_bearer_token_is_the_password_of_one_user(self):
        self.feed(users=USERS + "Bearer:{PLAIN}sk-1\n")
        for value in "Bearer", "Bearer sk-", "Bearer sk-12", "Bearer secret", "Bearer ann:secret", "Bearersk-1", "Basic sk-1":
            self.assertEqual(self.ask(Authorization=value), CHALLENGE, value)
        for value in "Bearer sk-1", "bearer  sk-1":
            self.assertEqual(self.ask(body=b"x", Authorization=value), (200, "main 1 None"))

    def test_every_request_is_checked(self):
        self.feed(users=USERS)
        head = "GET / HTTP/1.1\r\nHost: web\r\n"
        client = self.send(f"{head}Authorization: {ANN}\r\n\r\n{head}Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n"
                           f"{head}Authorization: {basic('ann:guess')}\r\n\r\n{head}Connection: close\r\n\r\n")
        self.assertEqual([part[:3] for part in client.makefile("rb").read().split(b"HTTP/1.1 ")[1:]], [b"200", b"401", b"401", b"401"])
        for credentials, expected in ("ann:guess", b'401 Basic realm=""'), ("ann:secret", b"200 "):
            self.assertEqual(subprocess.run(
                ["curl", "-sS", "--http2-prior-knowledge", "-H", "Host: web", "-u", credentials, "-o", "/dev/null",
                 "-w", "%{http_code} %header{www-authenticate}", f"http://127.0.0.1:{self.edge.http}/"], capture_output=True).stdout, expected)
        self.assertEqual(self.pod.requests, 2)

    def test_guessing_does_not_keep_others_waiting(self):
        self.feed(routes("other/web", ("other", "/", False, "main"), owner="other", rules_of_access=access(users=USERS)), users=SLOW_USERS)
        guesses = [self.send(f"GET / HTTP/1.1\r\nHost: web\r\nAuthorization: {basic(f'ann:{number}')}\r\n\r\n", "127.0.0.2")
                   for number in range(100)]
        self.assertEqual(self.ask(Host="other", Authorization=ANN)[0], 200)
        self.assertEqual(self.ask(Authorization=ANN)[0], 200)
        self.assertLess(len(select.select(guesses, [], [], 0)[0]), len(guesses), "the others waited for the guesses")
        for guess in guesses:  # Closing a waiting request cancels its verification.
            guess.close()
        self.assertEqual(self.ask(source="127.0.0.2", Authorization=basic("ann:wrong")), CHALLENGE)

    def test_a_trusted_proxy_names_the_client(self):
        self.feed(frame(TRUSTED_PROXIES, b"", cidrs("127.0.0.2")[4:]), allow=["127.0.0.2", "192.0.2.0/24"])
        self.assertEqual(self.ask(X_Forwarded_For="192.0.2.1")[0], 403)
        self.assertEqual(self.ask(source="127.0.0.2", X_Forwarded_For="192.0.2.1")[0], 200)
        self.assertEqual(self.ask(source="127.0.0.2", X_Forwarded_For="192.0.2.1, 198.51.100.1")[0], 403)

    def test_open_requests_are_limited(self):
        self.feed(connections=1, unlimited=["127.0.0.3"])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            held = [pool.submit(self.ask, "/held", source) for source in ("127.0.0.1", "127.0.0.3")]
            for _ in held:
                self.pod.holding.acquire()
            statuses = [self.ask(source=f"127.0.0.{number}")[0] for number in (1, 2, 3)]
            self.pod.release.set()
        self.assertEqual(statuses, [503, 200, 200])
        self.assertEqual(self.ask()[0], 200)

    def test_a_canary_is_never_more_open_than_either_ingress(self):
        def canary(**rules):
            return routes("me/canary", ("web", "/", False, "canary"), canary=(100, 100, "", "", ""), rules_of_access=access(**rules))

        for own_rules in {}, {"users": USERS}:
            self.feed(canary(**own_rules), users=USERS)
            self.assertEqual(self.ask(), CHALLENGE)
            self.assertEqual(self.ask(Authorization=ANN), (200, "canary 0 None"))
        self.feed(canary(users=USERS))
        self.assertEqual(self.ask(), (200, "main 0 None"))

    def test_another_spelling_does_not_reach_a_protected_path(self):
        self.feed(routes("me/admin", ("web", "/Admin", False, "main"), rules_of_access=access(users=USERS)))
        self.assertEqual([self.ask(path)[0] for path in ("/a%2Fb", "//%41dmin/x", "/Admin%2Fx", "/admin")], [200, 401, 400, 400])

    def test_all_threads_are_confined(self):
        self.feed()
        confinements = {tuple(line for line in (task / "status").read_text().splitlines() if line.startswith(("Uid", "Seccomp:", "CapEff")))
                        for task in pathlib.Path(f"/proc/{self.edge.process.pid}/task").iterdir()}
        self.assertEqual(len(confinements), 1, confinements)


if __name__ == "__main__":
    unittest.main()
