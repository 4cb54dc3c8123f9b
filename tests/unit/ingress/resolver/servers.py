"""Name servers with various faults, on the loopback addresses of a test node."""

import contextlib
import socket
import struct
import threading
import time

A, CNAME, SOA, PTR, MX, TXT, AAAA, SRV, UNKNOWN = 1, 5, 6, 12, 15, 16, 28, 33, 65280
FORMERR, SERVFAIL, NXDOMAIN, REFUSED = 1, 2, 3, 5
GOOD, PUBLIC, SILENT, FAILING, REFUSING, NO_EDNS, NO_TCP, NO_UDP, LAME, SLOW, CLOSED = (f"127.0.0.{53 + i}" for i in range(11))
GOOD_IPV6 = "::1"


def host(number):
    """Returns a record of each type. Its data is an address, or a prefix and a name."""
    return [(A, f"192.0.2.{number}"), (AAAA, f"2001:db8::{number}"), (TXT, b"\1%c" % number, None), (UNKNOWN, b"\xc0\x0c%c" % number, None),
            (MX, b"\0\1", f"mail{number}.shop.example"), (SRV, bytes(5) + b"P", f"sip{number}.shop.example")]


def alias(name):
    return [(CNAME, b"", name)]


def link(number):
    return f"front-{number}-of-the-service-0123456789abcdef.private.balancers.cloud.example"


ZONE = {
    "www.shop.example": host(1), "v4.shop.example": host(2)[:1], "v6.shop.example": host(3)[1:2], "text.shop.example": host(4)[2:3],
    "alias.shop.example": alias("WWW.Shop.Example"), "alias4.shop.example": alias("v4.shop.example"),
    "dangling.shop.example": alias("none.shop.example"), "chain.shop.example": alias(link(0)),
    **{link(i): alias(link(i + 1)) for i in range(6)}, link(6): host(5),
    **{f"many{count}.shop.example": [(A, f"198.51.100.{i}") for i in range(count)] for count in (20, 40, 100)},
    "long.shop.example": [(TXT, b"\xff" + bytes([i]) * 255, None) for i in range(6)],
    "a.b.c.d.e.shop.example": host(6), "a b.shop.example": host(7), "1.2.0.192.in-addr.arpa": [(PTR, b"", "www.shop.example")],
    **{f"{fault}.shop.example": host(8) for fault in ("slow", "lossy", "flaky", "forged", "nosoa", "sixfails", "sixmissing")},
    "nas.corp.example": host(10), "nas.lab.example": host(11), "printer.lab.example": host(12), "db.prod.corp.example": host(13),
    "www.shop.example.corp.example": host(14), "_sip._tcp.corp.example": host(15), "link.corp.example": alias("www.shop.example"),
    "four.corp.example": host(16)[:1], "four.lab.example": host(17), "six.corp.example": host(18)[1:2], "six.lab.example": host(19),
    "default.corp.example": host(20), "tld": host(21), "servfail.shop.example.corp.example": host(22),
    "v4.shop.example.lab.example": host(23), "cache.extra.example": host(24),
}


def look_up(name):
    """Returns None if the name does not exist."""
    wildcards = {".wild.example": host(30), ".mail.example": [(MX, b"\0\1", "mx.example")]}
    return ZONE.get(name, next((records for suffix, records in wildcards.items() if name.endswith(suffix)), None))


class Message:
    """A response, with compressed names."""

    def __init__(self, query, end):
        self.data, self.suffixes, self.counts = bytearray(query[:end]), {}, [0, 0, 0]
        at = 12
        while query[at]:
            self.suffixes[query[at : end - 4].lower()] = at
            at += 1 + query[at]

    def put_name(self, name):
        rest = b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"
        while rest != b"\0" and rest not in self.suffixes:
            self.suffixes[rest] = len(self.data)
            self.data += rest[: 1 + rest[0]]
            rest = rest[1 + rest[0] :]
        self.data += rest if rest == b"\0" else struct.pack(">H", 0xC000 | self.suffixes[rest])

    def add(self, section, owner, record, size_max):
        """Returns False if the record does not fit."""
        start = len(self.data)
        self.put_name(owner)
        self.data += struct.pack(">HHIH", record[0], 1, 60, 0)
        at = len(self.data)
        if len(record) == 2:
            self.data += socket.inet_pton(socket.AF_INET if record[0] == A else socket.AF_INET6, record[1])
        else:
            self.data += record[1]
            if record[2]:
                self.put_name(record[2])
        self.data[at - 2 : at] = struct.pack(">H", len(self.data) - at)
        if len(self.data) > size_max:
            del self.data[start:]
            return False
        self.counts[section] += 1
        return True

    def finish(self, flags, has_edns=False):
        self.data[2:12] = struct.pack(">5H", flags, 1, *self.counts[:2], has_edns)
        return bytes(self.data) + b"\0\0\x29\x10\0\0\0\0\0\0\0" * has_edns


def resolve(name, kind):
    """Returns the code and the answers."""
    answers = []
    while (records := look_up(name.lower())) and records[0][0] == CNAME:
        answers.append((name, records[0]))
        name = records[0][2]
    return NXDOMAIN if records is None else 0, answers + [(name, record) for record in records or [] if record[0] == kind]


def respond(server, query, is_tcp, is_repeated):
    """Yields the responses to a query."""
    end = query.index(0, 12) + 5
    labels, at, kind, has_edns = [], 12, int.from_bytes(query[end - 4 : end - 2], "big"), len(query) > end
    while query[at]:
        labels.append(query[at + 1 : at + 1 + query[at]].decode().lower())
        at += 1 + query[at]
    name, message = ".".join(labels), Message(query, end)
    fault = name.removesuffix(".shop.example") if name.endswith(".shop.example") else labels[-2:][0]
    if server == SILENT or fault == "silent" or (fault == "lossy" and not is_repeated):
        return
    time.sleep(3 if fault == "slow" else 1.2 if server == SLOW else 0)
    if server == NO_EDNS and has_edns:
        yield query[:2] + struct.pack(">5H", 0x8180 | FORMERR, 0, 0, 0, 0)
        return
    if server == LAME:
        yield message.finish(0x8100)
        return
    if fault == "forged":
        yield bytes([query[0] ^ 1]) + Message(query, end).finish(0x8180 | NXDOMAIN)[1:]
    code, answers = resolve(name, kind)
    if server == FAILING or fault == "servfail" or (fault == "flaky" and not is_repeated) or (fault, kind) == ("sixfails", AAAA):
        code, answers = SERVFAIL, []
    elif server == REFUSING or fault == "refused":
        code, answers = REFUSED, []
    elif (server == PUBLIC and not name.endswith(".shop.example")) or (fault, kind) == ("sixmissing", AAAA):
        code, answers = NXDOMAIN, []
    size_max = 65535 if is_tcp else int.from_bytes(query[end + 3 : end + 5], "big") - 11 if has_edns else 512
    is_whole = all(message.add(0, owner, record, size_max) for owner, record in answers)
    if not answers and code in (0, NXDOMAIN) and fault != "nosoa":
        message.add(1, "example", (SOA, b"\0\0" + struct.pack(">5I", 1, 1, 1, 1, 60), None), size_max)
    yield message.finish(0x8180 | code | (0 if is_whole else 0x200), has_edns)


def spawn(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def serve_udp(server, udp):
    def handle(query, client, is_repeated):
        for response in respond(server, query, False, is_repeated):
            udp.sendto(response, client)

    seen = set()
    while True:
        query, client = udp.recvfrom(4096)
        spawn(handle, query, client, query in seen)
        seen.add(query)


def serve_tcp(server, listener):
    def handle(connection):
        with connection, connection.makefile("rb") as reader, contextlib.suppress(OSError):
            while size := reader.read(2):
                for response in respond(server, reader.read(int.from_bytes(size, "big")), True, True):
                    connection.sendall(struct.pack(">H", len(response)) + response)

    while True:
        spawn(handle, listener.accept()[0])


def start():
    for server in GOOD, GOOD_IPV6, PUBLIC, SILENT, FAILING, REFUSING, NO_EDNS, NO_TCP, NO_UDP, LAME, SLOW:
        family = socket.AF_INET6 if ":" in server else socket.AF_INET
        if server != NO_UDP:
            udp = socket.socket(family, socket.SOCK_DGRAM)
            udp.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
            udp.bind((server, 53))
            spawn(serve_udp, server, udp)
        if server != NO_TCP:
            spawn(serve_tcp, server, socket.create_server((server, 53), family=family, backlog=1024))
