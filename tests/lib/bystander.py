#!/usr/bin/env python3
"""The programs of tests/lib/bystander.sh: a pod that only watches, and the loads beside it.

    bystander.py serve DIRECTORY NAMESERVER    answers HTTP and gRPC probes, and appends the duration of DNS lookups to a file
    bystander.py execs DIRECTORY               appends the duration of `shoal exec` to a file
    bystander.py report DIRECTORY SINCE        prints the 99th percentile and the maximum of both since a Unix time, in ms
    bystander.py accept-streams                accepts WebSockets on port 8080, and keeps them open
    bystander.py open-streams ADDRESS:COUNT... opens WebSockets, and checks on SIGTERM that all still work
    bystander.py handshakes ADDRESS COUNT      sends that many TLS hellos at once, again and again
    bystander.py flushes DIRECTORY             prints the median duration of an 8 KiB write with fdatasync, in microseconds
"""

import asyncio
import contextlib
import os
import pathlib
import resource
import signal
import socket
import ssl
import statistics
import struct
import subprocess
import sys
import threading
import time

QUERY = struct.pack(">6H", 1, 256, 1, 0, 0, 0) + b"\x0akubernetes\x07default\x03svc\x07cluster\x05local\0\0\1\0\1"
TIMEOUT_S = 5


def sample(path, pause_s, action):
    """A failure counts as the timeout."""
    with open(path, "a", buffering=1, encoding="ascii") as out:
        while True:
            began = time.monotonic()
            try:
                action()
                duration_s = time.monotonic() - began
            except (OSError, subprocess.SubprocessError):
                duration_s = TIMEOUT_S
            print(time.time(), duration_s * 1000, file=out)
            time.sleep(pause_s)


def look_up(nameserver):
    with socket.socket(type=socket.SOCK_DGRAM) as resolver:
        resolver.settimeout(TIMEOUT_S)
        resolver.sendto(QUERY, (nameserver, 53))
        if resolver.recv(512)[7] == 0:
            raise OSError("no answer")


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


async def answer_probe(reader, writer):
    """Speaks just enough HTTP/2 to say SERVING (grpc.health.v1)."""
    with contextlib.suppress(OSError, EOFError), contextlib.closing(writer):
        if not (await reader.readuntil(b"\r\n\r\n")).startswith(b"PRI"):
            writer.write(b"HTTP/1.1 204 No Content\r\n\r\n")
            return
        await reader.readexactly(len("SM\r\n\r\n"))
        writer.write(frame(4, 0, 0) + frame(4, 1, 0))
        while head := await reader.readexactly(9):
            await reader.readexactly(int.from_bytes(head[:3], "big"))
            if head[3] == 0 and head[4] & 1:
                stream = int.from_bytes(head[5:], "big")
                writer.write(frame(1, 4, stream, b"\x88\x0f\x10\x10application/grpc") + frame(0, 0, stream, b"\0\0\0\0\2\x08\1")
                             + frame(1, 5, stream, b"\0\x0bgrpc-status\x010"))


async def echo_stream(reader, writer):
    with contextlib.suppress(OSError, EOFError), contextlib.closing(writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
        while data := await reader.read(99):
            writer.write(data)


async def listen(handler):
    await (await asyncio.start_server(handler, "0.0.0.0", 8080, backlog=4096)).serve_forever()


def serve(directory, nameserver):
    threading.Thread(target=sample, args=(f"{directory}/lookups", 0.02, lambda: look_up(nameserver)), daemon=True).start()
    asyncio.run(listen(answer_probe))


def execs(directory):
    command = "shoal", "exec", "bystander", "-c", "server", "--", "true"
    sample(f"{directory}/execs", 0.25, lambda: subprocess.run(command, stdin=subprocess.DEVNULL, timeout=TIMEOUT_S, check=True))


def report(directory, since):
    for name in "lookups", "execs":
        samples = [line.split() for line in pathlib.Path(directory, name).read_text(encoding="ascii").splitlines()]
        durations = sorted(float(ms) for when, ms in samples if float(when) >= float(since)) or [TIMEOUT_S * 1000]
        print(f"{durations[len(durations) * 99 // 100]:.1f} {durations[-1]:.1f}", end=" ")
    print()


def open_stream(address):
    link = socket.create_connection((address, 80), 60)
    link.sendall(b"GET / HTTP/1.1\r\nHost: streams.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
    if b" 101 " not in (response := link.recv(4096)):
        sys.exit(f"a stream was rejected: {response!r}")
    return link


def open_streams(*targets):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    links = [open_stream(address) for address, count in (target.split(":") for target in targets) for _ in range(int(count))]
    print(len(links), "streams are open", flush=True)
    signal.sigwait([signal.SIGTERM])
    for link in links:
        link.sendall(b"a")
    print(sum(link.recv(1) == b"a" for link in links), "streams still work", flush=True)


def handshakes(address, count):
    """Stops after the server's first flight, so that the client needs almost no CPU time."""
    hello = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), hello, server_hostname="secure.test").do_handshake()
    data = hello.read()
    while True:
        with contextlib.ExitStack() as stack:
            links = [stack.enter_context(socket.create_connection((address, 443), 60)) for _ in range(int(count))]
            for link in links:
                link.sendall(data)
            answered = 0
            for link in links:
                with contextlib.suppress(OSError):
                    answered += link.recv(1) == b"\x16"
            print(answered, "handshakes", flush=True)
        time.sleep(5)


def flushes(directory):
    descriptor, durations = os.open(f"{directory}/flushed", os.O_CREAT | os.O_WRONLY), []
    os.write(descriptor, bytes(500 * 8192))
    os.fsync(descriptor)
    for page in range(500):
        began = time.monotonic()
        os.pwrite(descriptor, os.urandom(8192), page * 8192)
        os.fdatasync(descriptor)
        durations.append(time.monotonic() - began)
    print(f"{statistics.median(durations) * 1e6:.0f}")


resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
{"serve": serve, "execs": execs, "report": report, "accept-streams": lambda: asyncio.run(listen(echo_stream)), "open-streams": open_streams,
 "handshakes": handshakes, "flushes": flushes}[sys.argv[1]](*sys.argv[2:])
