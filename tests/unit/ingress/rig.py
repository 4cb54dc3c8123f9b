"""Starts the ingress proxy (src/ingress) on free loopback ports as the shim does, and configures it as the agent does."""

import contextlib
import fcntl
import ipaddress
import os
import pathlib
import resource
import signal
import socket
import struct
import subprocess
import tempfile
import termios
import time

BEGIN, END, DOMAIN, NAME, BACKEND, ROUTES, CERTIFICATE, COUNTS, RESOLVER, TRUSTED_PROXIES, CHALLENGE, DNS_CLIENT, PROXY_PROTOCOL, ON_DEMAND, LIMIT, PEERS = range(1, 17)
LIMITS_REACHED, DNS_NETWORK, DNS_POD_RANGE, KEY_COUNTS, SPOOL = range(17, 22)
LIMITS = "slots", "memory", "local_ports", "password_checks", "dns_queries", "dns_connections", "disk"
TLS_HOSTS = 2  # for `redirects`


def text(value):
    return value.encode() + b"\0"


def name(value):
    return b"".join(bytes([len(label)]) + label.encode() for label in value.split(".") if label) + b"\0"


def record(kind, data):
    return struct.pack(">HH", kind, len(data)) + data


def address(ip):
    return record(1, socket.inet_aton(ip))


def frame(kind, key=b"", value=b""):
    return struct.pack(">IBH", 3 + len(key) + len(value), kind, len(key)) + key + value


def backend(key, *addresses, finishing=(), terminating=(), silent=()):
    """Each address is (ip, port)."""
    pods = [(address, 1) for address in addresses] + [(address, 0) for address in finishing]
    pods += [(address, 2) for address in terminating] + [(address, 3) for address in silent]
    return frame(BACKEND, key.encode(), b"".join(socket.inet_aton(ip) + struct.pack(">HB", port, takes) for (ip, port), takes in pods))


def cidrs(*ranges):
    networks = map(ipaddress.ip_network, ranges)
    return sized(b"".join(bytes(10) + b"\xff\xff" + each.network_address.packed + bytes([96 + each.prefixlen]) for each in networks))


def sized(data):
    return struct.pack(">I", len(data)) + data


def access(closed=False, allow=(), deny=(), users=None, realm="", satisfy_any=False, rps=0, rpm=0, burst=5, connections=0, unlimited=(),
           forward=("",) * 6, source=""):
    """Builds the access rules for `routes`. `users` is an htpasswd file. The ranges must be IPv4.

    `forward` is (path, host, backend, method, response fields, sign-in URL).
    """
    return (bytes([closed]) + cidrs(*allow) + cidrs(*deny) + bytes([users is not None]) + sized((users or "").encode()) + text(source) + text(realm)
            + b"".join(map(text, forward)) + struct.pack(">BIIII", satisfy_any, rps, rpm, burst, connections) + cidrs(*unlimited))


def routes(key, *rules, order=0, redirects=False, h2=False, tls=False, body_max=1 << 60, silence_ms=60000,
           owner="me", canary=(0, 0, "", "", ""), mirrors=False, rules_of_access=access(), model="", paths="", affinity=("", "", ""), cors=("", "")):
    """Each rule is (host, path, exact, backend[, replacement, replaces all]).

    A canary is (total, weight, header, value, cookie). `affinity` is (cookie, path, other attributes). `cors` is (origins, edits).
    """
    body = struct.pack(">QBBQQ", order, h2, tls, body_max, silence_ms) + text(owner)
    body += struct.pack(">II", *canary[:2]) + bytes([mirrors]) + b"".join(text(rule) for rule in (*canary[2:], model, paths, *affinity, *cors)) + rules_of_access
    for host, path, exact, to, *change in rules:
        replacement, whole = change or ("", False)
        body += text(host) + text(path) + bytes([exact, redirects]) + text(to) + text(replacement) + bytes([whole, 0])
    return frame(ROUTES, key.encode(), body)


def certificate(key, chain, private_key, *hosts, order=0, owner="me"):
    return frame(CERTIFICATE, key.encode(), struct.pack(">Q", order) + b"".join(map(text, (owner, chain, private_key))) + b"".join(text(host) + text(owner) for host in hosts))


def frame2(kind, flags, stream, payload=b""):
    """Builds an HTTP/2 frame."""
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


def make_certificate(name, kind="ec", curve="P-256"):
    """Returns a certificate chain and its key. `kind` is "ec" or, for example, "rsa:2048"."""
    options = ["-pkeyopt", f"ec_paramgen_curve:{curve}"] if kind == "ec" else []
    with tempfile.TemporaryDirectory() as directory:
        chain, key = (pathlib.Path(directory) / end for end in ("chain", "key"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", kind, *options, "-nodes",
                        "-subj", f"/CN={name}", "-out", chain, "-keyout", key], check=True, capture_output=True)
        return chain.read_text(), key.read_text()


def counts(edge):
    """Returns the next report as {routes: numbers}."""
    found = {}
    data = edge.agent.recv(1 << 20)
    while data:
        size, kind, key_size = struct.unpack(">IBH", data[:7])
        assert kind in (COUNTS, KEY_COUNTS, LIMITS_REACHED)
        value = data[7 + key_size : size]  # Without the last four bytes, which count the queued requests.
        if kind == COUNTS:
            found[data[7 : 7 + key_size].decode()] = struct.unpack(f">{len(value) // 8}Q", value)
        data = data[4 + size :]
    return found


def limits_reached(edge):
    """Returns the names in the next report of limits that were reached."""
    edge.agent.settimeout(60)
    reader = edge.agent.makefile("rb")
    with reader:
        while True:
            size, kind, _ = struct.unpack(">IBH", reader.read(7))
            value = reader.read(size - 3)
            if kind == LIMITS_REACHED:
                return {limit for limit, count in zip(LIMITS, struct.unpack(f">{len(LIMITS)}Q", value)) if count}


def listen(port=0):
    return socket.create_server(("127.0.0.1", port), backlog=1000)


def same_port():
    """Binds UDP and TCP sockets to one port. Another program may already use the port for either protocol."""
    while True:
        udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        udp.bind(("127.0.0.1", 0))
        try:
            return udp, listen(udp.getsockname()[1])
        except OSError:
            udp.close()


def spawn(command, sources, prepare=lambda: None):
    """Starts the command with the descriptors `sources` as 3, 4 and so on. `pass_fds` cannot do that: it requires those numbers to be
    open here, and the garbage collector may close one at any time. Python's other descriptors are closed on exec."""

    def place():
        for index, number in enumerate([os.dup2(fd, 900 + i, inheritable=False) for i, fd in enumerate(sources)]):
            os.dup2(number, 3 + index)
        prepare()

    return subprocess.Popen(command, preexec_fn=place, close_fds=False)


def start_api_proxy(exe, pair):
    """Starts the API proxy as the agent does, with a result of `make_certificate`. Returns its process, control socket and port."""
    control, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs, listen() as listener, open("/dev/null") as null:
        process = spawn([exe, "api-proxy"], [theirs.fileno(), listener.fileno(), null.fileno()])
        control.send(b"\3" + b"".join(map(text, pair)))
        return process, control, listener.getsockname()[1]


def _file_on_own_disk(directory):
    """Returns an unlinked file on a new file system, whose free space no other program can change."""
    script = 'mount -t tmpfs -o size=1g spool "$0" && echo && read -r _'
    command = ["unshare", *(["--map-root-user"] if os.geteuid() else []), "--mount", "sh", "-c", script, directory]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline(), "cannot mount a tmpfs"
        return open(os.open(f"/proc/{holder.pid}/root{directory}", os.O_TMPFILE | os.O_RDWR), "r+b")


class Edge:
    def __init__(self, exe, files_max=None):
        self.exe, self.files_max = exe, files_max
        self.directory = tempfile.TemporaryDirectory()
        self.path = str(pathlib.Path(self.directory.name) / "edge")
        table = socket.socket(socket.AF_UNIX)
        table.bind(self.path)
        os.chmod(self.path, 0o777)
        table.listen(4)
        udp, names = same_port()
        self.port = udp.getsockname()[1]
        listeners = [names, listen(), listen()]
        self.http, self.https = (listener.getsockname()[1] for listener in listeners[1:])
        self.sockets = [table, udp, *listeners]
        self.process = self.start()
        self.agent = None
        self.connect()

    def start(self):
        def limit_files():
            if self.files_max is not None:
                resource.setrlimit(resource.RLIMIT_NOFILE, (self.files_max // 2, self.files_max))

        return spawn([self.exe, "edge"], [held.fileno() for held in self.sockets], limit_files)

    def connect(self):
        if self.agent is not None:
            self.agent.close()
        self.agent = socket.socket(socket.AF_UNIX)
        self.agent.connect(self.path)

    def give_spool(self, room=None):
        """Passes a file for bodies, which it returns. `room` is the free space above the disk's reserve."""
        file = tempfile.TemporaryFile(dir=self.directory.name) if room is None else _file_on_own_disk(self.directory.name)
        disk = os.fstatvfs(file.fileno())
        data = frame(SPOOL, b"", struct.pack(">Q", 0 if room is None else disk.f_bavail * disk.f_frsize - room))
        socket.send_fds(self.agent, [data[:1]], [file.fileno()])
        self.feed(data[1:])
        return file

    def feed(self, *frames):
        """Returns once the frames are applied. The proxy reads further input only after its DNS thread has done so too."""
        self.send(b"".join(frames))
        with contextlib.suppress(ConnectionError):  # It disconnects after a malformed frame.
            self.send(frame(COUNTS))  # It ignores this kind.

    def send(self, data):
        self.agent.sendall(data)
        while fcntl.ioctl(self.agent, termios.TIOCOUTQ, bytes(4)) != bytes(4):
            assert self.process.poll() is None, "the proxy has exited"
            time.sleep(0.001)

    def replace(self):
        """Hands the sockets to a new process. The old process finishes its pending requests.

        Call feed() first. A process that is still starting would die of the signal.
        """
        old = self.process
        self.process = self.start()
        old.send_signal(signal.SIGTERM)
        while self.agent.recv(1 << 20):  # until the old process stops accepting agents
            pass
        self.connect()
        return old

    def close(self):
        self.process.kill()
        self.process.wait()
        for held in [self.agent, *self.sockets]:
            held.close()
        self.directory.cleanup()
