"""Checks that unauthenticated clients cannot use up the agent's connections by requesting a large file and not reading it."""
import re
import socket
import ssl
import struct
import subprocess

from chromium import await_true, check

STREAMS = 100
HEADERS, SETTINGS, INITIAL_WINDOW_SIZE = 1, 4, 4
END_STREAM_AND_HEADERS = 5


def frame(kind, flags, stream, payload):
    """RFC 9113 4.1."""
    return struct.pack("!I", len(payload))[1:] + struct.pack("!BBI", kind, flags, stream) + payload


def stall_streams():
    """Opens HTTP/2 streams whose flow control window is 0, and waits for the headers of their responses."""
    context = ssl.create_default_context(cafile="/run/ca.crt")
    context.set_alpn_protocols(["h2"])
    connection = context.wrap_socket(socket.create_connection(("m1", 6443), timeout=60), server_hostname="m1")
    path = b"/dashboard/shell.js"
    request = b"\x82\x87\x01\x02m1\x04" + bytes([len(path)]) + path  # GET, https, authority and path (RFC 7541)
    connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, struct.pack("!HI", INITIAL_WINDOW_SIZE, 0)) +
                       b"".join(frame(HEADERS, END_STREAM_AND_HEADERS, 1 + 2 * i, request) for i in range(STREAMS)))
    responses, reader = 0, connection.makefile("rb")
    while responses < STREAMS:
        head = reader.read(9)
        check(len(head) == 9, "the connection was closed")
        reader.read(int.from_bytes(head[:3], "big"))
        responses += head[3] == HEADERS
    return connection


def agent_connections():
    metrics = subprocess.run(["curl", "-s", "--unix-socket", "/run/shoal/shoal.sock", "http://shoal/metrics"], check=True, capture_output=True, text=True)
    return int(re.search(r'^shoal_limit_used\{.*api.connections.*\} (\d+)', metrics.stdout, re.M)[1])


with stall_streams():
    await_true("the agent has closed the requests", lambda: agent_connections() < 10, limit_s=5)
