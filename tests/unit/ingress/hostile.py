"""TLS clients that cause more work than they do. The tests of both proxies and tests/bench/ports.py use them."""

import ctypes
import os
import socket

GROUPS = {"X25519": 29, "P-256": 23, "P-384": 24, "P-521": 25, "X448": 30, "ffdhe2048": 256, "ffdhe3072": 257, "ffdhe4096": 258,
          "ffdhe6144": 259, "ffdhe8192": 260}
ACCEPTED_GROUPS = ("X25519", "P-256", "P-384", "P-521")
SIGNATURES = bytes.fromhex("04030503060308040807")
# The base points of the NIST curves are valid key shares, and cost the sender nothing.
POINTS = {
    "P-256": "6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296"
             "4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5",
    "P-384": "aa87ca22be8b05378eb1c71ef320ad746e1d3b628ba79b9859f741e082542a385502f25dbf55296c3a545e3872760ab7"
             "3617de4a96262c6f5d9e98bf9292dc29f8f41dbd289a147ce9da3113b5f0b8c00a60b1ce1d7e819d7a431d7c90ea0e5f",
    "P-521": "00c6858e06b70404e9cd9e3ecb662395b4429c648139053fb521f828af606b4d3dbaa14b5e77efe75928fe1dc127a2ffa8de3348b3c1856a429bf97e7e31c2e5bd66"
             "011839296a789a3bc0045c8a5fb42c7d1bd998f54449579b446817afbd17273e662c97ee72995ef42640c550b9013fad0761353c7086a272c24088be94769fd16650",
}


def vector(width, data):
    return len(data).to_bytes(width, "big") + data


def extension(number, data):
    return number.to_bytes(2, "big") + vector(2, data)


def key_share(group):
    if group.startswith("ffdhe"):
        return (4).to_bytes(int(group[5:]) // 8, "big")  # A valid public value in every group of RFC 7919.
    return b"\4" + bytes.fromhex(POINTS[group]) if group in POINTS else os.urandom(32 if group == "X25519" else 56)


def hello(host, group="X25519", suites=b"\x13\x01", signatures=SIGNATURES, versions=b"\3\4", has_share=True):
    """Builds the records of a ClientHello that offers one group (RFC 8446 4.1.2)."""
    code = GROUPS[group].to_bytes(2, "big")
    extensions = (extension(0, vector(2, b"\0" + vector(2, host.encode()))) + extension(43, vector(1, versions))
                  + extension(10, vector(2, code)) + extension(13, vector(2, signatures))
                  + extension(51, vector(2, code + vector(2, key_share(group)) if has_share else b"")))
    message = b"\1" + vector(3, b"\3\3" + os.urandom(32) + b"\0" + vector(2, suites) + b"\1\0" + vector(2, extensions))
    return b"".join(b"\x16\3\1" + vector(2, message[at : at + 16384]) for at in range(0, len(message), 16384))


def is_answered(port, records):
    """Returns true if the server continues the handshake."""
    with socket.create_connection(("127.0.0.1", port), 30) as link:
        link.sendall(records)
        return link.recv(1) == b"\x16"


def survives_key_updates(port, count):
    """Sends KeyUpdates, which Python's own module cannot, and returns true if the server then responds to a malformed request."""
    libssl = ctypes.CDLL("libssl.so.3")
    libssl.TLS_client_method.restype = libssl.SSL_CTX_new.restype = libssl.SSL_new.restype = ctypes.c_void_p
    context = ctypes.c_void_p(libssl.SSL_CTX_new(ctypes.c_void_p(libssl.TLS_client_method())))
    session = ctypes.c_void_p(libssl.SSL_new(context))
    with socket.create_connection(("127.0.0.1", port)) as link:
        libssl.SSL_set_fd(session, link.fileno())
        assert libssl.SSL_connect(session) == 1
        is_open = all(libssl.SSL_key_update(session, 0) == 1 and libssl.SSL_do_handshake(session) == 1 for _ in range(count))
        is_open = is_open and libssl.SSL_write(session, b"?\r\n\r\n", 5) == 5
        is_open = is_open and libssl.SSL_read(session, ctypes.create_string_buffer(100), 100) > 0
    libssl.SSL_free(session)
    libssl.SSL_CTX_free(context)
    return is_open
