"""Prints how a server responds to each subprotocol and option of exec, attach, port forwarding and logs: protocols.py HOST TOKEN."""
import base64
import collections
import json
import pathlib
import re
import sys
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).parent.parent / "differential"))
import sockets
from client import Client

HOST, TOKEN = sys.argv[1:]
PODS = "/api/v1/namespaces/default/pods"
STATUS = 3
V4, V5 = "v4.channel.k8s.io", "v5.channel.k8s.io"
OFFERS = [[], ["channel.k8s.io"], ["base64.channel.k8s.io"], [V4], ["v4.base64.channel.k8s.io"], [V5], ["v3.channel.k8s.io"],
          ["other", V4], ["channel.k8s.io", V4], [V4, V5]]
SCRIPT = "echo out; echo err >&2; exit 3"


def command(script):
    return urllib.parse.urlencode([("command", word) for word in ("sh", "-c", script)])


def describe_status(data):
    """The text of an error depends on the container runtime."""
    if not data.startswith(b"{"):
        return "text" if data else ""
    status = json.loads(data)
    return status["status"], status.get("reason"), status.get("details")


def channels(path, protocols, messages=(), until=None, **headers):
    """Returns the handshake, the first message, and all that arrives on each channel, or up to the text `until`."""
    with sockets.Socket(HOST, TOKEN, f"{PODS}/{path}", protocols, **headers) as socket:
        if socket.code != 101:
            return socket.code
        is_base64 = "base64" in socket.handshake()["protocol"]
        received, first = collections.defaultdict(bytes), None
        for opcode, data in socket.messages():
            if first is None:
                first = opcode, data
                for channel, text in messages:
                    socket.send(opcode, b"%d" % channel + base64.b64encode(text) if is_base64 else bytes([channel]) + text)
            received[data[0] - is_base64 * ord("0")] += base64.b64decode(data[1:]) if is_base64 else data[1:]
            if until and any(until in text for text in received.values()):
                break
        return socket.handshake(), first, {
            channel: describe_status(data) if channel == STATUS and "portforward" not in path else re.sub(rb"(?s)HTTP.*\r\n", b"", data)
            for channel, data in sorted(received.items())}


def execs():
    for protocols in OFFERS:
        for script in "head -n 1; echo err >&2; exit 3", "head -n 1":
            yield protocols, channels(f"web/exec?stdin=1&stdout=1&stderr=1&{command(script)}", protocols, [(0, b"in\n")])
    for flags in ("stdout=True", "stderr=true", "stdout&stderr=", "stdout=yes&stderr=False", "stdin=true", "stdout=0", "",
                  "stdout=1&container=", "stdout=1&container=absent"):
        yield flags, channels(f"web/exec?{flags}&{command(SCRIPT)}", [V4])
    yield "end of input", channels(f"web/exec?stdin=1&stdout=1&{command('wc -c')}", [V5], [(0, b"abc"), (255, b"\0")])
    # containerd can lose the last output of a terminal, unless the process waits.
    resizes = command("until stty size 2>/dev/null | grep '^7 '; do sleep 0.1; done; echo err >&2; sleep 1")
    yield "size", channels(f"web/exec?stdin=1&stdout=1&stderr=1&tty=1&{resizes}", [V4], [(4, b'{"Width":90,"Height":7}')])
    yield "token", channels(f"web/exec?stdout=1&{command(SCRIPT)}", [sockets.token_protocol(TOKEN), V4], Authorization=None)
    yield "which container", channels(f"pair/exec?stdout=1&{command(SCRIPT)}", [V4])
    yield "absent pod", channels(f"absent/exec?stdout=1&{command(SCRIPT)}", [V4])
    yield "no upgrade", channels(f"web/exec?stdout=1&{command(SCRIPT)}", [], Connection=None, Upgrade=None)
    for protocols in [], [V4], ["base64.channel.k8s.io"], [V5]:
        yield f"attach {protocols}", channels("pair/attach?container=echo&stdin=1&stdout=1", protocols, [(0, b"in\n")], b"in\n")


def spdy_handshakes():
    versions = ["channel.k8s.io", *(f"v{number}.channel.k8s.io" for number in (2, 3, 4)), f"{V5}, {V4}", f"channel.k8s.io, {V4}", "other"]
    for path, offers in (f"exec?stdout=1&{command('true')}", versions), ("portforward", ["portforward.k8s.io", "other"]):
        for offer in offers:
            with sockets.Socket(HOST, TOKEN, f"{PODS}/web/{path}", method="POST", Upgrade="SPDY/3.1",
                                **{"X-Stream-Protocol-Version": offer}) as socket:
                yield offer, (socket.code, socket.headers.get("x-stream-protocol-version"))


def forwards():
    request = b"GET / HTTP/1.0\r\n\r\n"
    for protocols in [], [V4], ["v4.base64.channel.k8s.io"], [V5, V4], ["channel.k8s.io"]:
        yield protocols, channels("web/portforward?ports=8080", protocols, [(0, request)], b"hello\n")
    for query in "ports=8080,8080", "ports=8080&ports=8080":
        yield query, channels(f"web/portforward?{query}", [V4], [(0, request), (2, request)])
    for query in "", "ports=0", "ports=65536", "ports=http":
        yield query, channels(f"web/portforward?{query}", [V4])
    with sockets.Socket(HOST, TOKEN, f"{PODS}/web/portforward", ["SPDY/3.1+portforward.k8s.io"]) as socket:
        yield "tunnel", socket.handshake()


def logs():
    for protocols in [], ["binary.k8s.io"], ["base64.binary.k8s.io"], ["other", "base64.binary.k8s.io", "binary.k8s.io"], ["other"]:
        with sockets.Socket(HOST, TOKEN, f"{PODS}/web/log", protocols) as socket:
            frames = list(socket.messages()) if socket.code == 101 else []
            decode = base64.b64decode if "base64" in socket.handshake()["protocol"] else bytes
            yield protocols, (socket.handshake(), frames[:1], b"".join(decode(data) for _, data in frames))
    queries = ("tailLines=1", "tailLines=0", "tailLines=-1", "tailLines=x", "tailLines=", "limitBytes=5", "limitBytes=0", "sinceSeconds=9999",
               "sinceSeconds=0", "sinceTime=2020-01-01T00:00:00Z", "sinceTime=2020-01-01T01:00:00.5%2B01:00", "sinceTime=x", "sinceTime=",
               "sinceTime=2020-01-01T00:00:00Z&sinceSeconds=1", "timestamps=True", "timestamps", "follow=False&pretty=true",
               "previous=true", "container=", "container=absent")
    connection = Client(HOST, TOKEN).connection
    for path in *(f"web/log?{query}" for query in queries), "pair/log", "absent/log":
        connection.request("GET", f"{PODS}/{path}", headers={"Authorization": f"Bearer {TOKEN}"})
        response = connection.getresponse()
        text = re.sub(rb"\d", b"0", response.read())
        yield path, (response.status, text if response.status == 200 else None)


for group in execs, spdy_handshakes, forwards, logs:
    for case, result in group():
        print(f"{group.__name__} {case}: {result}", flush=True)
