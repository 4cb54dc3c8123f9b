#!/usr/bin/env python3
"""The ingress proxy routes OpenAI requests by the model that they name."""

import contextlib
import http.client
import json
import os
import pathlib
import re
import select
import socket
import struct
import subprocess
import sys
import unittest

from access_rig import Pod
from rig import BEGIN, END, KEY_COUNTS, ON_DEMAND, Edge, access, backend, counts, frame, routes

EXE = sys.argv.pop(1)
KEYS = "Bearer:{PLAIN}key\nBearer:{PLAIN}key-2:ann\n"
TOKEN = access(users=KEYS)
FORM = {"Content-Type": 'multipart/form-data; charset=utf-8; boundary="x-1"'}
MIB = 1 << 20

# AddressSanitizer holds back 256 MB of freed memory by default, which would count toward the proxy's peak.
os.environ["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=2"


def model(name, order, to=None, rules=TOKEN, **options):
    return routes(f"me/{name}{order}", ("llm", "/", False, to or name), order=order * 1000, model=name, rules_of_access=rules, **options)


def chat(name, size=5):
    """The model comes last, as from OpenAI's Python client."""
    return json.dumps({"messages": [{"model": "decoy", "content": "x" * size}], "model": name})


def form(*parts):
    return "".join(f"--x-1\r\nContent-Disposition: form-data; {name}\r\n\r\n{data}\r\n" for name, data in parts) + "--x-1--\r\n"


class Models(unittest.TestCase):
    def setUp(self):
        self.edge = Edge(EXE)
        self.edge.agent.settimeout(30)
        self.addCleanup(self.edge.close)
        self.pods = {name: Pod(name) for name in ("chat", "org/code", "other")}
        for pod in self.pods.values():
            self.addCleanup(pod.server_close)
            self.addCleanup(pod.shutdown)
        self.edge.feed(frame(BEGIN), *(backend(name, pod.server_address) for name, pod in self.pods.items()), model("chat", 1),
                       model("org/code", 2), model("asleep", 3), frame(ON_DEMAND, b"b/asleep", b"1"), frame(END))

    def tearDown(self):
        self.assertIsNone(self.edge.process.poll())

    def send(self, body=None, path="/v1/chat/completions", token="key", headers={}):
        client = http.client.HTTPConnection("127.0.0.1", self.edge.http, timeout=30)
        self.addCleanup(client.close)
        client.request("GET" if body is None else "POST", path, body, {"Host": "llm", "Authorization": f"Bearer {token}", **headers})
        return client

    def ask(self, *arguments, **options):
        """Returns the status, and the proxy's JSON or else the pod's response."""
        response = self.send(*arguments, **options).getresponse()
        text = response.read().decode()
        return response.status, json.loads(text) if response.getheader("Content-Type") == "application/json" else text

    def error(self, *arguments, **options):
        status, body = self.ask(*arguments, **options)
        self.assertEqual(set(body["error"]), {"message", "type", "param", "code"})
        return status, body["error"]["code"]

    def listed(self, **options):
        return [item["id"] for item in self.ask(path="/v1/models", **options)[1]["data"]]

    def await_admitted(self, route):
        """Returns the number of requests that could wake the route's model, once there is one."""
        while not (count := counts(self.edge).get(route, (0, 0, 0))[-3]):
            pass
        return count

    def peak_memory(self):
        return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{self.edge.process.pid}/status").read_text())[1]) << 10

    def spool(self, room=None):
        """Returns a function that measures the space which bodies take on the disk."""
        file = self.enterContext(self.edge.give_spool(room))
        return lambda: os.fstat(file.fileno()).st_blocks * 512

    def test_the_body_reaches_its_model_unchanged(self):
        for name in "chat", "org/code":
            for size in 5, 100_000, 6 * MIB:
                self.assertEqual(self.ask(chat(name, size)), (200, f"{name} {len(chat(name, size))} None"))
        self.assertEqual(self.ask(r'{"mod\u0065l": "org\/code"}')[1].split()[0], "org/code")
        self.assertEqual(self.ask(path="/v1/realtime?a=b&model=org%2Fcode"), (200, "org/code 0 None"))

    def test_a_large_body_takes_no_memory(self):
        used, before = self.spool(), self.peak_memory()
        text = os.urandom(35 * MIB).hex()
        for body in json.dumps({"input": text, "model": "chat"}), json.dumps({"model": "chat", "input": text[::-1]}):
            self.assertEqual(self.ask(body)[0], 200)
            self.assertTrue(self.pods["chat"].last[2] == body.encode())
        self.assertLess(self.peak_memory() - before, 16 * MIB)
        self.assertEqual(self.error(f'{{"model": "chat", "input": "{text[:MIB]}", "model": "secret"}}'), (400, None))
        self.assertEqual(self.ask(chat("chat"))[0], 200)
        self.assertLess(used(), 65536)

    def test_a_body_that_is_too_large_is_not_read(self):
        self.assertEqual(self.error("", headers={"Content-Length": 257 * MIB}), (413, None))
        self.assertEqual(self.error("", headers={"Content-Length": 64 * MIB}, token="wrong"), (401, "invalid_api_key"))

    def test_prompts_work_while_the_disk_is_at_its_reserve(self):
        used = self.spool(room=-1024 * MIB)
        self.assertEqual(self.ask(chat("chat", MIB))[0], 200)
        with contextlib.suppress(ConnectionError):
            self.assertEqual(self.error(chat("chat", 8 * MIB)), (503, None))
        self.assertEqual(used(), 0)

    def test_only_inference_reaches_a_server(self):
        for path in "/api/pull", "/v1/load_lora_adapter", "/api/copy?/v1/completions", "/":
            self.assertEqual(self.error(chat("chat"), path=path), (404, None))
        self.assertEqual(self.pods["chat"].requests, 0)
        self.assertEqual(self.ask(chat("chat"), path="//v1/./%63ompletions")[0], 200)
        self.assertEqual(self.pods["chat"].last[0], "/v1/completions")

    def test_a_model_can_list_other_paths(self):
        self.edge.feed(model("open", 9, "other", paths="/props,/v1/responses/*"))
        self.assertEqual(self.ask(chat("open"), path="/props")[0], 200)
        self.assertEqual(self.ask(path="/v1/responses/1"), (200, "other 0 None"))
        self.assertEqual(self.error(path="/props", token="wrong"), (401, "invalid_api_key"))
        self.assertEqual(self.error(chat("chat"), path="/props"), (404, None))

    def test_the_rewritten_path_is_checked(self):
        self.edge.feed(routes("me/a", ("llm", "/v1", False, "chat", "/admin", False), model="chat"))
        self.assertEqual(self.error(chat("chat")), (404, None))

    def test_the_server_parses_the_body_as_the_proxy_did(self):
        """As a URL-encoded form, this body names another model. Nothing is scanned after an upgrade."""
        headers = {"Content-Type": "application/x-www-form-urlencoded", "Content_Type": "a/b", "Connection": "upgrade", "Upgrade": "websocket"}
        self.assertEqual(self.ask('{"model": "chat", "a": "&model=secret&"}', headers=headers)[0], 200)
        seen = self.pods["chat"].last[1]
        self.assertEqual((seen.get_all("Content-Type"), seen["Content_Type"], seen["Upgrade"]), (["application/json"], None, None))
        self.assertEqual(self.ask(iter([b'{"model":', b'"chat"}'])), (200, "chat 16 None"))

    def test_a_connection_is_not_reused_after_the_server_has_rejected_a_request(self):
        pod = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.edge.feed(backend("chat", pod.getsockname()))
        client = self.send(chat("chat"))
        upstream = self.enterContext(pod.accept()[0])
        upstream.settimeout(10)
        upstream.recv(1)
        upstream.sendall(b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")
        self.assertEqual(client.getresponse().status, 400)
        self.send(chat("chat"))
        self.assertEqual(upstream.makefile("rb").read().count(b"Content-Length"), 1)

    def test_forms(self):
        file = ('name="file"; filename="a;b"', "\r\n--x-\r\r\n--x" * 20_000)
        for body in form(file, ('name="model"', "org/code")), form(("name=model", "org/code"), file):
            self.assertEqual(self.ask(body, headers=FORM), (200, f"org/code {len(body)} None"))
        self.assertEqual(self.error(form(file), headers=FORM), (400, None))
        self.assertEqual(self.error(form(('name="model"', "chat"))[:-12], headers=FORM), (400, None))

    def test_chunks_continue_and_pipelining(self):
        body = chat("org/code").encode()
        head = b"POST /v1/completions HTTP/1.1\r\nHost: llm\r\nAuthorization: Bearer key\r\n"
        with socket.create_connection(("127.0.0.1", self.edge.http), 30) as client:
            client.sendall(head + b"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n" % len(body))
            self.assertEqual(client.recv(99), b"HTTP/1.1 100 Continue\r\n\r\n")
            client.sendall(body + head + b"Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n" + b"".join(b"1\r\n%c\r\n" % byte for byte in chat("absent").encode())
                           + b"0\r\n\r\n")
            self.assertRegex(client.makefile("rb").read(), rb"(?s)^HTTP/1.1 200 .*org/code \d+ NoneHTTP/1.1 404 .*'absent'")

    def test_http2(self):
        body = chat("org/code", 2 * MIB)
        command = ["curl", "-s", "--http2-prior-knowledge", "-HHost: llm", "--oauth2-bearer", "key", "--data-binary", "@-", f"127.0.0.1:{self.edge.http}/v1/completions"]
        self.assertEqual(subprocess.run(command, input=body, text=True, capture_output=True, timeout=60).stdout, f"org/code {len(body)} None")

    def test_lists_and_errors_wake_nothing(self):
        self.edge.feed(model("asleep", 0))
        self.assertEqual(self.listed(), ["asleep", "chat", "org/code"])
        self.assertEqual(self.ask(path="/v1/models/org%2Fcode"), (200, {"id": "org/code", "object": "model", "created": 2, "owned_by": "me"}))
        self.assertEqual(self.error(path="/v1/models/absent"), (404, "model_not_found"))
        self.assertEqual(self.error(chat('ab"\\\nsent\u00e9' * 50)), (404, "model_not_found"))
        self.assertEqual(self.error(path="/health"), (404, None))
        for body in ("{}", "[]", "model=asleep", '{"model": 1}', '{"model": "asleep"', '{"model": "asleep"}}', '{"model": "asleep", "a": [}',
                     '{"model": "asleep", "model": "chat"}', '{"a": {"model": "asleep"}}', '{"model": "asleep", "a":' + "[" * 9999):
            self.assertEqual(self.error(body), (400, None), body)
        for options in {"body": chat("asleep")}, {"body": chat("absent")}, {"body": "{"}, {"path": "/v1/models"}:
            self.assertEqual(self.error(token="wrong", **options), (401, "invalid_api_key"))
        self.assertEqual(self.ask(chat("chat"))[0], 200)
        self.send(chat("asleep"))
        self.assertEqual(self.await_admitted("me/asleep0 llm / asleep"), 1)

    def test_a_request_waits_for_its_model(self):
        client = self.send(chat("asleep", MIB))
        self.await_admitted("me/asleep3 llm / asleep")
        self.edge.feed(backend("asleep", self.pods["other"].server_address))
        self.assertEqual(client.getresponse().read().split()[0], b"other")

    def test_waiting_bodies_cost_other_models_nothing(self):
        self.spool()
        clients = [self.send(chat("asleep", 400_000 + i)) for i in range(150)]
        self.assertEqual(self.ask(chat("chat", 6 * MIB))[0], 200)
        self.edge.feed(backend("asleep", self.pods["other"].server_address))
        for i, client in enumerate(clients):
            self.assertEqual(client.getresponse().read().decode(), f"other {len(chat('asleep', 400_000 + i))} None")

    def test_the_namespace_with_the_most_bodies_yields_its_disk_space(self):
        """The bodies may take 200 MiB."""
        used = self.spool(room=400 * MIB)
        self.edge.feed(routes("them/a", ("them", "/", False, "asleep"), model="asleep", owner="them"))
        other = self.send(chat("asleep", 30 * MIB), headers={"Host": "them"})
        clients = []
        for _ in range(30):
            with contextlib.suppress(ConnectionError):
                clients.append(self.send(chat("asleep", 15 * MIB)))
            self.assertLess(used(), 400 * MIB)
        self.assertEqual(self.ask(chat("chat", MIB))[0], 200)
        self.assertTrue(select.select([client.sock for client in clients], [], [], 0)[0])
        self.edge.feed(backend("asleep", self.pods["other"].server_address))
        self.assertEqual({client.getresponse().status for client in clients}, {200, 503})
        self.assertEqual(other.getresponse().status, 200)

    def test_stalled_uploads_do_not_block_a_model(self):
        for kib in [4100] * 8 + [2100, 1100, 520, 260, 130, 65, 33, 17] * 2:
            client = self.enterContext(socket.create_connection(("127.0.0.1", self.edge.http), 30))
            with contextlib.suppress(ConnectionError):
                client.sendall(b'POST / HTTP/1.1\r\nHost: llm\r\nX-Api-Key: key\r\nContent-Length: 7300000\r\n\r\n{"a":"' + b"a" * (kib << 10))
            self.assertEqual(self.ask(chat("chat", 20_000))[0], 200)
        self.assertEqual(self.ask(chat("chat", MIB))[0], 200)

    def test_a_model_that_inherits_a_password_does_not_get_it(self):
        self.edge.feed(model("plain", 9, "other", access()), model("limited", 9, "other", access(rps=100)))
        for name in "plain", "limited":
            self.assertEqual(self.ask(chat(name)), (200, f"other {len(chat(name))} None"))

    def test_an_older_model_without_keys_does_not_open_the_endpoint(self):
        self.edge.feed(model("open", 0, "other", access()))
        for options in {"body": chat("open")}, {"path": "/v1/models"}:
            self.assertEqual(self.error(token="wrong", **options), (401, "invalid_api_key"))
            self.assertEqual(self.ask(**options)[0], 200)

    def test_a_model_with_other_rules_is_not_served(self):
        self.edge.feed(model("private", 9, "other", access(users="Bearer:{PLAIN}secret\n")))
        self.assertNotIn("private", self.listed())
        self.assertEqual(self.error(chat("private")), (503, None))

    def test_keys_are_accepted_from_either_client_and_counted(self):
        for token, headers in ("key", {}), ("key-2", {}), ("placeholder", {"X-Api-Key": "key-2"}):
            self.assertEqual(self.ask(chat("org/code"), token=token, headers=headers)[0], 200)
            self.assertIsNone(self.pods["org/code"].last[1]["X-Api-Key"])
        for token in "ann", "key-", "key-2:ann", "{PLAIN}key":
            self.assertEqual(self.error(chat("chat"), token=token, headers={"X-Api-Key": ""}), (401, "invalid_api_key"))
        self.assertEqual(self.send(token="wrong").getresponse().getheader("WWW-Authenticate"), "Bearer")
        expected = {b"me/chat1 llm / chat": b"chat\0" + struct.pack(">Q", 5),
                    b"me/org/code2 llm / org/code": b"org/code\0" + struct.pack(">Q6sQ4sQ", 0, b"token", 1, b"ann", 2)}
        reader, found = self.enterContext(self.edge.agent.makefile("rb")), {}
        while found != expected:
            size, kind, key_size = struct.unpack(">IBH", reader.read(7))
            key, value = reader.read(key_size), reader.read(size - 3 - key_size)
            if kind == KEY_COUNTS:
                found[key] = value

    def test_a_key_that_is_revoked_during_an_upload_fails(self):
        body = chat("chat").encode()
        with socket.create_connection(("127.0.0.1", self.edge.http), 30) as client:
            client.sendall(b"POST /v1/messages HTTP/1.1\r\nHost: llm\r\nX-Api-Key: key-2\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n" % len(body))
            self.assertIn(b" 100 ", client.recv(99))
            self.edge.feed(model("chat", 1, rules=access(users="Bearer:{PLAIN}key\n")))
            client.sendall(body)
            self.assertIn(b" 401 ", client.recv(99))

    def test_a_request_counts_once_toward_a_rate_limit(self):
        self.edge.feed(model("limited", 0, "other", access(users=KEYS, rpm=1, burst=1)))
        self.assertEqual([self.ask(chat("limited"))[0] for _ in range(3)], [200, 200, 503])

    def test_wrong_keys_do_not_use_up_the_rate_limit_of_valid_ones(self):
        self.edge.feed(model("limited", 0, "other", access(users=KEYS, rpm=1, burst=1)))
        self.assertEqual([self.ask(chat("limited"), token="wrong")[0] for _ in range(3)], [401, 401, 503])
        self.assertEqual(self.ask(chat("limited"))[0], 200)

    def test_a_query_with_many_models_costs_no_more_than_another(self):
        def cpu_time(query):
            clock = pathlib.Path(f"/proc/{self.edge.process.pid}/schedstat")
            before = int(clock.read_text().split()[0])
            for _ in range(5):
                self.assertEqual(self.ask(path="/v1/realtime?" + query * 1100, token="wrong")[0], 401)
            return int(clock.read_text().split()[0]) - before

        self.assertLess(cpu_time("model=;"), 10 * cpu_time("other=;"))

    def test_another_namespace_adds_no_model(self):
        self.edge.feed(model("foreign", 9, "other", owner="them"))
        self.assertNotIn("foreign", self.listed())
        self.assertEqual(self.error(chat("foreign")), (404, "model_not_found"))

    def test_a_canary_gets_only_its_model(self):
        everything = (100, 100, "", "", "")
        self.edge.feed(model("org/code", 9, "other", canary=everything), routes("me/any", ("llm", "/", False, "other"), canary=everything))
        self.assertEqual([self.ask(chat(name))[1].split()[0] for name in ("chat", "org/code")], ["chat", "other"])


if __name__ == "__main__":
    unittest.main()
