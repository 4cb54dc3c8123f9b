"""Floods the endpoint of tests/release/model-endpoint. During each flood, a valid key must work from the same address."""
import contextlib
import http.client
import json
import os
import socket
import struct
import time

KEY = os.environ["API_KEY"]
MIB = 1 << 20


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def unread_rejections():
    """A hundred HTTP/2 streams without a key, whose responses get no window."""
    head = b"\x82\x86\x84\x01\x0bllm.example"
    return (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, struct.pack(">HI", 4, 0)) + frame(4, 1, 0)
            + b"".join(frame(1, 5, 2 * i + 1, head) for i in range(100)))


def upload(key, size):
    return f'POST /v1/completions HTTP/1.1\r\nHost: llm.example\r\nX-Api-Key: {key}\r\nContent-Length: {255 * MIB}\r\n\r\n{{"a":"'.encode() + b"a" * size


def get(target):
    return f"GET {target} HTTP/1.1\r\nHost: llm.example\r\nX-Api-Key: wrong\r\n\r\n".encode()


def valid_request_s():
    began = time.monotonic()
    with contextlib.closing(http.client.HTTPConnection("llm.example", timeout=60)) as client:
        body = json.dumps({"padding": "x" * MIB, "prompt": "a", "max_tokens": 4, "model": "llama"})
        client.request("POST", "/v1/completions", body, {"X-Api-Key": KEY})
        response = client.getresponse().read()
    assert b"llll" in response, response
    return time.monotonic() - began


def flood(name, data, count):
    slowest_s = 0
    with contextlib.ExitStack() as held:
        for number in range(1, count + 1):
            with contextlib.suppress(ConnectionError):
                held.enter_context(socket.create_connection(("llm.example", 80), 60)).sendall(data)
            if number % (count // 5) == 0:
                slowest_s = max(slowest_s, valid_request_s())
    print(f"figures: {name}: the slowest valid request took {slowest_s:.1f} s", flush=True)


flood("unread rejections", unread_rejections(), 500)
flood("silent connections", b"POST /", 5000)
flood("queries with many models", get("/?" + "model=;" * 1100) * 5, 200)
flood("uploads with a wrong key", upload("wrong", MIB), 500)
flood("small stalled uploads", upload(KEY, 15000), 5000)
flood("large stalled uploads", upload(KEY, 60 * MIB), 10)
