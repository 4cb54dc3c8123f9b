#!/usr/bin/python3
"""The node service and the registrar of the CSI driver disk.test.example, on Debian's python3-grpcio.

A volume is the directory /disks/HANDLE, which all nodes share. csi_controller.py creates and attaches it. Each call is
appended to /disks/calls as a line of JSON. The attribute `fault` makes a volume misbehave: `hang` never responds, and
`fuse` mounts a FUSE file system whose server never responds.
"""

import concurrent.futures
import ctypes
import json
import os
import signal
import stat
import threading

import grpc

NAME = "disk.test.example"
NODE = os.environ["NODE"]
ENDPOINT = f"/var/lib/kubelet/plugins/{NAME}.sock"
REGISTRATION = f"/var/lib/kubelet/plugins_registry/{NAME}-reg.sock"
MS_BIND, MNT_DETACH = 4096, 2
libc = ctypes.CDLL(None, use_errno=True)

# The fields of csi.proto by number. A type is str, int, list (of strings), dict (a map), or the fields of a message.
CAPABILITY = {2: ("mount", {1: ("fs_type", str), 2: ("flags", list)}), 3: ("access", {1: ("mode", int)})}
REQUESTS = {
    "NodeStageVolume": {1: ("id", str), 2: ("publish_context", dict), 3: ("staging", str), 4: ("capability", CAPABILITY),
                        5: ("secrets", dict), 6: ("context", dict)},
    "NodePublishVolume": {1: ("id", str), 2: ("publish_context", dict), 3: ("staging", str), 4: ("target", str),
                          5: ("capability", CAPABILITY), 6: ("readonly", int), 7: ("secrets", dict), 8: ("context", dict)},
    "NodeExpandVolume": {1: ("id", str), 2: ("target", str), 3: ("range", {1: ("required", int)}), 4: ("staging", str),
                         5: ("capability", CAPABILITY), 6: ("secrets", dict)},
    "NodeUnpublishVolume": {1: ("id", str), 2: ("target", str)},
    "NodeUnstageVolume": {1: ("id", str), 2: ("staging", str)},
}


def take_varint(data):
    value = shift = 0
    while True:
        byte = data.pop(0)
        value |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            return value


def decode(message, fields):
    """Fails for a field that `fields` lacks."""
    data, result = bytearray(message), {}
    while data:
        name, kind = fields[take_varint(data) >> 3]
        value = take_varint(data)
        if kind is not int:
            value, data = data[:value], data[value:]
        if kind is dict:
            entry = decode(value, {1: ("key", str), 2: ("value", str)})
            result.setdefault(name, {})[entry["key"]] = entry["value"]
        elif kind is list:
            result.setdefault(name, []).append(value.decode())
        else:
            result[name] = value if kind is int else value.decode() if kind is str else decode(value, kind)
    return result


def field(number, *parts):
    """Encodes a length-delimited field of less than 128 bytes."""
    value = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    return bytes([number << 3 | 2, len(value)]) + value


def is_mounted(path):
    with open("/proc/self/mountinfo") as mounts:
        return f" {path} " in mounts.read()


def mount(source, target, kind="", flags=0, options=""):
    if is_mounted(target):
        return
    if not os.path.isdir(target):
        os.mkdir(target)
    if libc.mount(source.encode(), target.encode(), kind.encode(), ctypes.c_ulong(flags), options.encode()) != 0:
        raise OSError(ctypes.get_errno(), f"cannot mount {target}")


def unmount(path):
    if is_mounted(path) and libc.umount2(path.encode(), MNT_DETACH) != 0:
        raise OSError(ctypes.get_errno(), f"cannot unmount {path}")


def stage(request):
    if not os.path.exists(f"/disks/{request['id']}/attached/id-{NODE}"):
        raise RuntimeError("the volume is not attached")
    mount(f"/disks/{request['id']}/data", request["staging"], flags=MS_BIND)


def publish(request):
    fault = request.get("context", {}).get("fault")
    if fault == "hang":
        threading.Event().wait()
    elif fault == "fuse":
        mount("dead", request["target"], "fuse", 0, f"fd={os.open('/dev/test-fuse', os.O_RDWR)},rootmode=40000,user_id=0,group_id=0")
    elif "staging" in request:
        mount(request["staging"], request["target"], flags=MS_BIND)
    else:
        mount("inline", request["target"], "tmpfs", 0, "mode=755")


def unpublish(request):
    if os.path.exists(f"/disks/{request['id']}/busy"):
        raise RuntimeError("the volume is busy")
    unmount(request["target"])


ACTIONS = {
    "NodeStageVolume": stage,
    "NodePublishVolume": publish,
    "NodeExpandVolume": lambda request: None,
    "NodeUnpublishVolume": unpublish,
    "NodeUnstageVolume": lambda request: unmount(request["staging"]),
}


def handler(method):
    def handle(message, _context):
        request = decode(message, REQUESTS[method])
        with open("/disks/calls", "a") as calls:
            calls.write(json.dumps({"node": NODE, "method": method, **request}) + "\n")
        ACTIONS[method](request)
        return b""

    return handle


def serve(path, service, methods):
    handlers = {name: grpc.unary_unary_rpc_method_handler(function) for name, function in methods.items()}
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(16), [grpc.method_handlers_generic_handler(service, handlers)])
    server.add_insecure_port(f"unix:{path}")
    server.start()
    return server


signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
os.mknod("/dev/test-fuse", stat.S_IFCHR | 0o600, os.makedev(10, 229))
servers = [
    serve(ENDPOINT, "csi.v1.Node", {
        "NodeGetInfo": lambda *_: field(1, f"id-{NODE}") + b"\x10\x08" + field(3, field(1, field(1, f"{NAME}/rack"), field(2, "r1"))),
        # STAGE_UNSTAGE_VOLUME and EXPAND_VOLUME
        "NodeGetCapabilities": lambda *_: field(1, field(1, b"\x08\x01")) + field(1, field(1, b"\x08\x03")),
        **{method: handler(method) for method in ACTIONS},
    }),
    serve(REGISTRATION, "pluginregistration.Registration", {
        "GetInfo": lambda *_: field(1, "CSIPlugin") + field(2, NAME) + field(3, ENDPOINT) + field(4, "1.0.0"),
        "NotifyRegistrationStatus": lambda *_: b"",
    }),
]
signal.sigwait([signal.SIGTERM])
os.unlink(REGISTRATION)
os._exit(0)
