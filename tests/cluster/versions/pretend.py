"""Imitates a version of Shoal that is STEP formats away from this one. Run it on a node.

pretend.py format STEP         changes the format number of the state file
pretend.py peer STEP ADDRESS   connects as a node of this cluster, and expects to be refused
"""
import pathlib
import re
import socket
import sys

import envelope_vectors as envelope

DATA = pathlib.Path("/var/lib/shoal")


def change_format(step):
    path = DATA / "state.mdb"
    data, count = re.subn(rb"(?s)(?<=shoal\.format\0\0\0).", lambda found: bytes([(found[0][0] + step) % 256]), path.read_bytes())
    assert count > 0
    path.write_bytes(data)


def connect(step, address):
    cluster = envelope.read_key_file((DATA / "key").read_bytes())
    with socket.create_connection((address, 7600), timeout=30) as peer:
        peer.sendall(envelope.make_hello(*cluster, 1, bytes([9] * 32), version=envelope.STREAM_VERSION + step))
        assert peer.makefile("rb").read() == bytes([envelope.STREAM_VERSION])


{"format": change_format, "peer": connect}[sys.argv[1]](int(sys.argv[2]), *sys.argv[3:])
