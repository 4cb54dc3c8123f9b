"""Applies objects of the Gateway API for Shoal and for Traefik at once, and sends the same requests to both.

Every Gateway gets a duplicate of Traefik's class, and every route has both as parents. The backends are servers in this process.
"""

import base64
import http.client
import http.server
import json
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time

GROUP = "gateway.networking.k8s.io"
CONTROLLER = "shoal.dev/gateway"
INFRA, APP = "infra", "app"
PATIENCE_S = 30
OWN_ADDRESS, SHOAL_ADDRESS = sys.argv[1:3]


def shoal(*arguments, objects=()):
    done = subprocess.run(["shoal", *arguments], input="\n---\n".join(map(json.dumps, objects)), text=True, capture_output=True)
    assert done.returncode == 0, f"shoal {' '.join(arguments)}: {done.stderr}"
    return done.stdout


def eventually(read, holds, seconds=PATIENCE_S):
    """Returns the last value that was read, and whether it was right."""
    deadline = time.monotonic() + seconds
    while not holds(value := read()) and time.monotonic() < deadline:
        time.sleep(0.1)
    return value, holds(value)


def expect(what, read, wanted):
    value, holds = eventually(read, lambda value: value == wanted)
    assert holds, f"{what}: expected {wanted}, but it is {value}"


# ---- Objects. They spell out every default, because Traefik relies on the definitions for those.


def thing(kind, name, namespace=INFRA, version=f"{GROUP}/v1", **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name} | ({"namespace": namespace} if namespace else {}), **fields}


def ref(name, kind, group="", **fields):
    return {"group": group, "kind": kind, "name": name, **fields}


def to(name, **fields):
    return ref(name, **{"kind": "Service", "port": 80, "weight": 1} | fields)


def parent(name, **fields):
    return ref(name, "Gateway", GROUP, namespace=INFRA, **fields)


def listener(name="http", certificate=None, namespaces=None, kinds=(), **fields):
    allowed = {"namespaces": namespaces or {"from": "Same"}} | ({"kinds": [{"group": GROUP, "kind": kind} for kind in kinds]} if kinds else {})
    tls = {"port": 443, "protocol": "HTTPS", "tls": {"mode": "Terminate", "certificateRefs": [certificate]}} if certificate else {}
    return {"name": name, "port": 80, "protocol": "HTTP", "allowedRoutes": allowed} | tls | fields


def gateway(name, *listeners, **fields):
    return thing("Gateway", name, spec={"gatewayClassName": "shoal", "listeners": list(listeners or [listener()]), **fields})


def match(path="/", exact=False, headers=None, query=None, **fields):
    for key, values in (("headers", headers), ("queryParams", query)):
        if values:
            fields[key] = [{"type": "Exact", "name": name, "value": value} for name, value in values.items()]
    return {"path": {"type": "Exact" if exact else "PathPrefix", "value": path}, **fields}


def rule(backends, *matches, **fields):
    return {"matches": list(matches or [match()]), "backendRefs": [to(backends)] if isinstance(backends, str) else backends, **fields}


def step(kind, **settings):
    """Builds a filter."""
    return {"type": kind, ("urlRewrite" if kind == "URLRewrite" else kind[0].lower() + kind[1:]): settings}


def route(name, *rules, parents=None, namespace=INFRA, **fields):
    return thing("HTTPRoute", name, namespace, spec={"parentRefs": parents or [parent("main")], "rules": list(rules), **fields})


def grant(name, source, target, namespace=APP, source_namespace=INFRA, only=None):
    return thing("ReferenceGrant", name, namespace, spec={"from": [{"group": GROUP, "kind": source, "namespace": source_namespace}],
                                                          "to": [{"group": "", "kind": target} | ({"name": only} if only else {})]})


def secret(name, namespace=INFRA, valid=True):
    with tempfile.NamedTemporaryFile() as chain, tempfile.NamedTemporaryFile() as key:
        if valid:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj",
                            f"/CN={name}", "-out", chain.name, "-keyout", key.name], check=True, capture_output=True)
        data = {field: base64.b64encode(file.read() or b"nonsense").decode() for field, file in (("tls.crt", chain), ("tls.key", key))}
    return thing("Secret", name, namespace, "v1", type="kubernetes.io/tls", data=data)


def with_duplicates(objects):
    for each in json.loads(json.dumps(objects)):
        if each["kind"] == "Gateway":
            yield each | {"metadata": each["metadata"] | {"name": each["metadata"]["name"] + "-traefik"}, "spec": each["spec"] | {"gatewayClassName": "traefik"}}
        elif each["kind"] == "HTTPRoute":
            each["spec"]["parentRefs"] += [one | {"name": one["name"] + "-traefik"} for one in each["spec"]["parentRefs"]]
        yield each


applied = {}


def apply(*objects):
    for each in with_duplicates(objects):
        applied[each["kind"], each["metadata"]["name"]] = each
    shoal("apply", "-f", "-", objects=with_duplicates(objects))


def delete(*names):
    """Each name is (kind, name). Without any, deletes everything that was applied."""
    objects = [applied.pop(name) for name in names or list(applied)]
    if objects:
        shoal("delete", "-f", "-", objects=objects)


# ---- The status


def read(kind, name):
    namespace = applied[kind, name]["metadata"].get("namespace", INFRA)
    return json.loads(shoal("get", kind.lower(), name, "-n", namespace, "-o", "json"))


def summary(holder, generation):
    """Lists the conditions that have a reason other than their type, or are outdated."""
    return " ".join(f"{each['type']}={each['status']}:{each['reason']}" + ("" if each.get("observedGeneration") == generation else "(old)")
                    for each in holder.get("conditions", [{"type": "None", "status": "", "reason": ""}])
                    if each["type"] != each["reason"] or each["status"] != "True" or each.get("observedGeneration") != generation)


def status_is(kind, name, wanted=""):
    def current():
        found = read(kind, name)
        status = found.get("status", {})
        holders = [each for each in status.get("parents", []) if each["controllerName"] == CONTROLLER] if kind == "HTTPRoute" else [status]
        return {summary(holder, found["metadata"]["generation"]) for holder in holders}

    expect(f"the status of {kind} {name}", current, {wanted})


def listeners_are(name, **wanted):
    """Each listener is (attached routes, supported kinds, summary)."""
    def current():
        found = read("Gateway", name)
        return {each["name"]: (each["attachedRoutes"], len(each["supportedKinds"]), summary(each, found["metadata"]["generation"]))
                for each in found.get("status", {}).get("listeners", [])}

    expect(f"the listeners of Gateway {name}", current, wanted)


# ---- Backends

received = []  # (backend, target) of every request


class Echo(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def respond(self):
        received.append((self.server.name, self.path))
        time.sleep(3 if "slow" in self.path else 0)
        seen = {name.lower(): ",".join(self.headers.get_all(name)) for name in self.headers}
        body = json.dumps({"backend": self.server.name, "path": self.path} | seen).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nX-Own: own\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

    do_GET = do_POST = do_PUT = respond


def backend(name, namespace=INFRA, **fields):
    """Starts a server, and returns its Service and EndpointSlice."""
    server = http.server.ThreadingHTTPServer((OWN_ADDRESS, 0), Echo)
    server.name, server.handle_error = name, lambda *_: None
    threading.Thread(target=server.serve_forever, daemon=True).start()
    endpoints = thing("EndpointSlice", name, namespace, "discovery.k8s.io/v1", addressType="IPv4",
                      ports=[{"name": "http", "port": server.server_address[1]}],
                      endpoints=[{"addresses": [OWN_ADDRESS], "conditions": {"ready": True}}])
    endpoints["metadata"]["labels"] = {"kubernetes.io/service-name": name}
    return [thing("Service", name, namespace, "v1", spec={"ports": [{"name": "http", "port": 80}], **fields}), endpoints]


# ---- Requests


def send(address, request, headers=None):
    """`request` is "[METHOD ][https://][HOST]/PATH". Returns the status, what the backend saw, and the headers prefixed with "<"."""
    method, _, url = request.rpartition(" ")
    host, slash, path = url.removeprefix("https://").partition("/")
    connection = http.client.HTTPConnection(address, timeout=10)
    try:
        if url.startswith("https://"):
            connection.sock = ssl._create_unverified_context().wrap_socket(socket.create_connection((address, 443), 10), server_hostname=host)
        connection.request(method or "GET", slash + path, headers={"Host": host or "any.example"} | (headers or {}))
        response = connection.getresponse()
        seen = json.loads(response.read()) if response.status == 200 else {}
        own = {"<" + name.lower(): ",".join(response.headers.get_all(name)) for name in response.headers}
        return {"status": response.status} | seen | own
    except OSError as error:
        return {"status": type(error).__name__}
    finally:
        connection.close()


compared = []  # The requests that were sent to both.
differences = {}  # By request: what Traefik did instead.


def responds(request, wanted, headers=None, address=SHOAL_ADDRESS):
    """`wanted` is a backend, a status, or some of what `send` returns, with None for what must be absent."""
    wanted = {"backend": wanted} if isinstance(wanted, str) else {"status": wanted} if isinstance(wanted, int) else wanted

    def outcome(address):
        response = send(address, request, headers)
        return {key: response.get(key) for key in wanted}

    expect(f"{request} {headers or ''}", lambda: outcome(address), wanted)
    theirs, is_same = eventually(lambda: outcome("127.0.0.1"), lambda value: value == wanted, 2 if differences else 10)
    compared.append(request)
    if not is_same:
        differences[request] = theirs
