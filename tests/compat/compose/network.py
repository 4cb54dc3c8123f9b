"""Resolves names and opens connections in the network namespace of a container."""
import contextlib
import ctypes
import os
import select
import socket
import struct
import threading
import time

DOCKER_RESOLVER = '127.0.0.11'
CONNECT_TIMEOUT_S = 1.2  # The kernels complete a handshake even on a busy host. This allows for one lost packet.
RESPONSE_TIMEOUT_S = 10
TYPE_A, NXDOMAIN = 1, 3
libc = ctypes.CDLL(None, use_errno=True)


def _enter(namespace):
    if libc.setns(namespace.fileno(), 0) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def inside(pid):
    """Moves the calling thread into the network namespace of a process."""
    with open('/proc/thread-self/ns/net') as home, open(f'/proc/{pid}/ns/net') as target:
        _enter(target)
        try:
            yield
        finally:
            _enter(home)


def serve_upstream(address):
    """Stands in for the Internet's name servers, so that a query for an unknown name does not time out."""
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind((address, 53))

    def serve():
        while True:
            packet, client = server.recvfrom(512)
            with contextlib.suppress(OSError, ValueError):
                server.sendto(packet[:2] + struct.pack('!5H', 0x8180 | NXDOMAIN, 1, 0, 0, 0) + packet[12:packet.index(0, 12) + 5], client)
    threading.Thread(target=serve, daemon=True).start()


def _skip_name(packet, offset):
    while 0 < packet[offset] < 0xc0:
        offset += packet[offset] + 1
    return offset + (2 if packet[offset] else 1)


def query(server, name):
    """Returns the IPv4 addresses of exactly this name."""
    question = b''.join(bytes([len(label)]) + label.encode() for label in name.split('.')) + struct.pack('!BHH', 0, TYPE_A, 1)
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(RESPONSE_TIMEOUT_S)
        try:
            client.connect((server, 53))
            client.send(struct.pack('!6H', 1, 0x100, 1, 0, 0, 0) + question)
            packet = client.recv(4096)
        except OSError:
            return []
    addresses, offset = [], 12 + len(question)
    for _ in range(struct.unpack_from('!H', packet, 6)[0]):
        offset = _skip_name(packet, offset) + 10
        kind, _, _, size = struct.unpack_from('!HHIH', packet, offset - 10)
        if kind == TYPE_A:
            addresses.append(socket.inet_ntoa(packet[offset:offset + size]))
        offset += size
    return addresses


def resolve(hosts, resolv_conf, name):
    """Returns the addresses that the C library finds for a name without dots, given the contents of these two files."""
    listed = [words[0] for words in map(str.split, hosts.splitlines()) if name in words[1:] and '.' in words[0]]
    settings = {words[0]: words[1:] for words in map(str.split, reversed(resolv_conf.splitlines())) if words}
    candidates = [f'{name}.{domain}' for domain in settings.get('search', [])]
    candidates.insert(0 if 'ndots:0' in settings.get('options', []) else len(candidates), name)
    return listed or next(filter(None, (query(settings.get('nameserver', ['127.0.0.1'])[0], candidate) for candidate in candidates)), [])


def identify(endpoints):
    """Returns the page of each (ADDRESS, PORT) that has a probe."""
    with contextlib.ExitStack() as stack:
        waiting, connected, pages, poll = {}, {}, {}, select.poll()
        for endpoint in endpoints:
            client = stack.enter_context(socket.socket())
            client.setblocking(False)
            client.connect_ex(endpoint)
            waiting[client.fileno()] = endpoint, client
            poll.register(client, select.POLLOUT)
        deadline = time.monotonic() + CONNECT_TIMEOUT_S
        while waiting and (events := poll.poll(max(0, deadline - time.monotonic()) * 1000)):
            for descriptor, _ in events:
                poll.unregister(descriptor)
                connected.update([waiting.pop(descriptor)])
        for endpoint, client in connected.items():
            client.settimeout(RESPONSE_TIMEOUT_S)
            with contextlib.suppress(OSError):
                client.sendall(b'GET / HTTP/1.0\r\n\r\n')
                head, _, page = b''.join(iter(lambda: client.recv(4096), b'')).decode().partition('\r\n\r\n')
                if ' 200 ' in head:
                    pages[endpoint] = page.strip()
        return pages
