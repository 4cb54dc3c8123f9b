"""Sends a build whose context is a symbolic link, which shoal never does, and prints the replies. Runs on a node.

    linked_context.py NAMESPACE POD LINK_TARGET DOCKERFILE [PARAMETER=VALUE...]
"""
import contextlib
import io
import json
import socket
import sys
import tarfile

import websocket

STDIN, STATUS, CLOSE = b"\0", b"\3", b"\xff"

namespace, pod, target, dockerfile, *parameters = sys.argv[1:]
query = "&".join(["stdin=true", *parameters])
request = json.dumps({"dockerfile": dockerfile, "arguments": {}, "labels": {}, "secrets": {}}).encode()
link = tarfile.TarInfo("context")
link.type, link.linkname = tarfile.SYMTYPE, target
context = io.BytesIO()
with tarfile.open(fileobj=context, mode="w", format=tarfile.USTAR_FORMAT) as archive:
    archive.addfile(link)

api = socket.socket(socket.AF_UNIX)
api.connect("/run/shoal/shoal.sock")
session = websocket.create_connection(f"ws://shoal/api/v1/namespaces/{namespace}/pods/{pod}/build?{query}",
                                      socket=api, subprotocols=["v5.channel.k8s.io"], suppress_origin=True)
with contextlib.suppress(BrokenPipeError):  # The node may reject the build at once.
    session.send_binary(STDIN + b"%08x" % len(request) + request + context.getvalue())
    session.send_binary(CLOSE + STDIN)
while message := session.recv():
    print(message[1:].decode(), end="")
    if message[:1] == STATUS and len(message) > 1:  # An empty message only announces the session.
        break
