"""The ways in which clients ask for a watch: over WebSocket, with the older paths, and with other spellings."""
import json

import sockets
from client import MERGE_PATCH

NAME = "watch-transport"
SCOPE = f"namespaces/{NAME}"
MAPS = f"/api/v1/{SCOPE}/configmaps"
ONE = "fieldSelector=metadata.name%3Done"


def event_of(frame):
    event = json.loads(frame[1])
    thing = event["object"]
    return {"opcode": frame[0], "type": event["type"], "name": thing["metadata"].get("name"), "error": thing.get("code")}


def first_event(client, path, protocols=(), **headers):
    with sockets.Socket(client.host, client.token, path, protocols, **headers) as socket:
        return {**socket.handshake(), **(event_of(socket.receive()) if socket.code == 101 else {})}


def first_line(client, path):
    """Sends a request without an upgrade, and tells whether the response is a watch, a list or an object."""
    connection = client._connect()
    connection.request("GET", path, headers={"Authorization": f"Bearer {client.token}"})
    response = connection.getresponse()
    body = json.loads(response.readline()) if response.status == 200 else {}
    connection.close()
    return {"code": response.status, "is": body.get("type") or body.get("kind"),
            "name": body.get("object", body).get("metadata", {}).get("name")}


def whole_life(client):
    with sockets.Socket(client.host, client.token, f"{MAPS}?watch=true&{ONE}") as socket:
        if socket.code != 101:
            return socket.handshake()
        events = [event_of(socket.receive())]
        socket.send(sockets.TEXT, b"ignored")
        socket.send(sockets.PING, b"ping")
        pong = repr(socket.receive())
        client.call("PATCH", f"{MAPS}/one", {"data": {"large": "x" * 100_000}}, MERGE_PATCH)
        events.append(event_of(socket.receive()))
        client.call("DELETE", f"{MAPS}/one")
        events.append(event_of(socket.receive()))
        socket.send(sockets.CLOSE, b"\x03\xe8")
        return {"events": events, "pong": pong, "end": socket.receive()[0]}


def transcript(client, _resources):
    client.call("POST", "/api/v1/namespaces", {"metadata": {"name": NAME}})
    client.call("POST", MAPS, {"metadata": {"name": "one", "labels": {"a": "b"}}})
    client.call("POST", f"/apis/coordination.k8s.io/v1/{SCOPE}/leases", {"metadata": {"name": "one"}})
    watch, token = f"{MAPS}?watch=true&{ONE}", sockets.token_protocol(client.token)
    steps = {
        "plain": first_event(client, watch),
        "lease": first_event(client, f"/apis/coordination.k8s.io/v1/{SCOPE}/leases?watch=true"),
        "older-path": first_event(client, f"/api/v1/watch/{SCOPE}/configmaps/one"),
        "header-spelling": first_event(client, watch, Connection="keep-alive, Upgrade", Upgrade="WebSocket"),
        "token": first_event(client, watch, [token, "binary.k8s.io"], Authorization=None),
        "token-last": first_event(client, watch, ["base64.binary.k8s.io", token], Authorization=None),
        "wrong-token": first_event(client, watch, [sockets.token_protocol("wrong"), "binary.k8s.io"], Authorization=None),
        "bad-selector": first_event(client, f"{MAPS}?watch=true&labelSelector=a+in+b"),
        "list": first_event(client, MAPS),
        "no-origin": first_event(client, watch, Origin=None),
        "two-protocols": first_event(client, watch, ["a", "b"]),
    }
    for protocol in "binary.k8s.io", "base64.binary.k8s.io", "v4.channel.k8s.io":
        steps[f"protocol:{protocol}"] = first_event(client, watch, [protocol])
    with sockets.Socket(client.host, client.token, f"{watch}&timeoutSeconds=1") as socket:
        steps["timeout"] = {"events": [event_of(frame) for frame in socket.messages()] if socket.code == 101 else None}
    for flag in "watch", "watch=", "watch=1", "watch=True", "watch=yes", "watch=0", "watch=False", "watch=false&watch=true":
        steps[f"flag:{flag}"] = first_line(client, f"{MAPS}?{ONE}&{flag}")
    for path in (f"watch/{SCOPE}/configmaps?{ONE}", f"watch/{SCOPE}/configmaps/one", f"watch/{SCOPE}/configmaps/one?watch=false",
                 "watch/configmaps?labelSelector=a%3Db&" + ONE, f"watch/{SCOPE}", f"{SCOPE}/configmaps/one?watch=true"):
        steps[f"path:{path}"] = first_line(client, f"/api/v1/{path}")
    steps["whole-life"] = whole_life(client)
    return steps
