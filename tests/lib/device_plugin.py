#!/usr/bin/python3
"""A device plugin on Debian's python3-grpcio, with the devices a, b and c of the resource test.example/widget.

Files in /run/widgets control it: `unhealthy-ID` marks a device, and `fail` makes Allocate fail. It prints each call.
"""

import concurrent.futures
import os
import re
import time

import grpc

DIRECTORY = "/var/lib/kubelet/device-plugins"
SOCKET = f"{DIRECTORY}/widget.sock"


def field(number, *parts):
    """Encodes a length-delimited field of less than 128 bytes."""
    value = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    return bytes([number << 3 | 2, len(value)]) + value


def ids_in(request):
    return "".join(re.findall("[abc]", request.decode()))


def list_and_watch(_request, context):
    last = None
    while context.is_active():
        health = {name: "Unhealthy" if os.path.exists(f"/run/widgets/unhealthy-{name}") else "Healthy" for name in "abc"}
        if health != last:
            yield b"".join(field(1, field(1, name), field(2, state)) for name, state in health.items())
        last = health
        time.sleep(0.2)


def allocate(request, context):
    if os.path.exists("/run/widgets/fail"):
        context.abort(grpc.StatusCode.INTERNAL, "100% broken")
    time.sleep(0.5)  # Other pods must not get the devices meanwhile.
    return field(
        1,
        field(1, field(1, "WIDGETS"), field(2, ids_in(request))),
        field(2, field(1, "/widgets"), field(2, "/run/widgets"), b"\x18\x01"),
        field(3, field(1, "/dev/widget"), field(2, "/dev/zero"), field(3, "rw")),
    )


def pre_start(request, _context):
    print("PreStartContainer", ids_in(request), flush=True)
    return b""


METHODS = {
    "GetDevicePluginOptions": grpc.unary_unary_rpc_method_handler(lambda _request, _context: b"\x08\x01"),
    "ListAndWatch": grpc.unary_stream_rpc_method_handler(list_and_watch),
    "Allocate": grpc.unary_unary_rpc_method_handler(allocate),
    "PreStartContainer": grpc.unary_unary_rpc_method_handler(pre_start),
}


def register(version):
    with grpc.insecure_channel(f"unix:{DIRECTORY}/kubelet.sock", [("grpc.default_authority", "localhost")]) as channel:
        request = field(1, version) + field(2, "widget.sock") + field(3, "test.example/widget")
        try:
            channel.unary_unary("/v1beta1.Registration/Register")(request, timeout=60, wait_for_ready=True)
            print("Register", version, "OK", flush=True)
        except grpc.RpcError as error:
            print("Register", version, error.code().name, error.details(), flush=True)


os.makedirs("/run/widgets", exist_ok=True)
while True:
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(8), [grpc.method_handlers_generic_handler("v1beta1.DevicePlugin", METHODS)])
    server.add_insecure_port(f"unix:{SOCKET}")
    server.start()
    register("v0")
    register("v1beta1")
    while os.path.exists(SOCKET):
        time.sleep(0.2)
    server.stop(0).wait()
