#!/usr/bin/env python3
"""Sends the same requests to the ingress proxy and to nginx, configured as ingress-nginx configures it.

    compare_requests.py SHOAL NGINX HAPROXY

HAProxy sends the PROXY protocol to both. Each deliberate difference is listed here, and in docs/reference/ingress.md.
"""

import contextlib
import http.client
import json
import pathlib
import socket
import socketserver
import ssl
import subprocess
import sys
import tempfile
import threading
import time

from rig import BEGIN, END, PROXY_PROTOCOL, TRUSTED_PROXIES, Edge, access, backend, certificate, cidrs, frame, listen, make_certificate, routes

SHOAL, NGINX, HAPROXY = sys.argv[1:]
CLIENT, PROXY, BALANCER = "127.0.0.9", "127.0.0.3", "127.0.0.2"
BODY_BYTES_MAX = 1000
# What the pod sends for a path, instead of describing the request.
RESPONSES = {
    "/lf": b"HTTP/1.1 200 OK\nContent-Length: 2\n\nok",
    "/old": b"HTTP/1.0 200 OK\r\n\r\nok",
    "/chunked": b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n",
    "/short": b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nok",
    "/garbage": b"HTTP/1.1 200 OK\r\nA B: c\r\n\r\n",
    "/error": b"HTTP/1.1 503 Busy\r\nRetry-After: 7\r\nContent-Length: 2\r\n\r\nno",
    "/moved": b"HTTP/1.1 302 Found\r\nLocation: http://10.1.2.3/x\r\nSet-Cookie: a=1\r\nSet-Cookie: b=2\r\nContent-Length: 0\r\n\r\n",
    "/cached": b"HTTP/1.1 304 Not Modified\r\nETag: \"1\"\r\nContent-Length: 9\r\n\r\n",
    "/socket": b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n",
    "/close": b"",
    "/own-cors": b"HTTP/1.1 200 OK\r\nAccess-Control-Allow-Origin: own\r\nAccess-Control-Expose-Headers: own\r\nContent-Length: 0\r\n\r\n",
}


class Handler(socketserver.StreamRequestHandler):
    def read_body(self, headers):
        if headers.get("Transfer-Encoding") != "chunked":
            return self.rfile.read(int(headers.get("Content-Length", 0)))
        body = b""
        while size := int(self.rfile.readline(), 16):
            body += self.rfile.read(size + 2)[:-2]
        return self.rfile.readline() and body

    def handle(self):
        if self.rfile.peek(1)[:1] == b"\x16":  # A TLS hello need not contain a line break.
            return
        method, target, _ = self.rfile.readline().decode().split()
        headers = http.client.parse_headers(self.rfile)
        body = self.read_body(headers)
        if target.startswith("/once") and target not in self.server.seen:
            self.server.seen.add(target)
            return
        time.sleep(4 if target == "/slow" else 0)
        seen = {name.lower(): ", ".join(headers.get_all(name)) for name in headers}
        seen.update({"pod": self.server.name, "request": f"{method} {target.partition('?once')[0]}", "body": len(body)})
        text = json.dumps(seen).encode()
        self.wfile.write(RESPONSES.get(target, b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (len(text), text)))


class Pod(socketserver.ThreadingTCPServer):
    daemon_threads, seen = True, set()

    def __init__(self, name, tls=None):
        self.name = name
        super().__init__(("127.0.0.1", 0), Handler)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        """Ignores errors, because a proxy abandons the requests that it rejects."""


def request(target="/", *fields, method="GET", host="a.example", version="1.1", body=b"", **options):
    lines = [f"{method} {target} HTTP/{version}", *([f"Host: {host}"] if host else []), *fields, "", ""]
    return {"data": "\r\n".join(lines).encode() + body, "method": method, **options}


def post(size, *fields, target="/", method="POST", **options):
    return request(target, f"Content-Length: {size}", *fields, method=method, **{"body": b"x" * size, **options})


def chunked(chunks):
    return request("/", "Transfer-Encoding: chunked", method="POST", body=chunks + b"0\r\n\r\n")


FORWARDED = ["X-Forwarded-For: 6.6.6.6, 192.0.2.1", "X-Forwarded-Proto: https", "X-Forwarded-Port: 8443"]
CORS = {"Allow-Credentials": "true", "Allow-Methods": "GET, PUT", "Allow-Headers": "Authorization", "Max-Age": "9"}
ORIGINS = ["https://a.example", "HTTPS://A.example", "http://a.example", "https://a.example:81", "https://a.example.evil", "https://aaexample", "null",
           "http://x.b.example:81", "http://x.y.b.example:81", "http://b.example:81", "http://.b.example:81", "xhttps://a.example", ""]
CORS_REQUESTS = {
    f"{method} {path} from {origin or 'nowhere'} to {host}": request(path, *[f"Origin: {origin}"] * bool(origin), method=method, host=host)
    for host in ("cors-all", "cors-some", "cors-denied", "cors-refused") for origin in ORIGINS
    for method, path in (("GET", "/"), ("OPTIONS", "/"), ("GET", "/own-cors"))}
REQUESTS = {
    **CORS_REQUESTS,
    "HTTPS to a pod": post(900, host="https"), "HTTPS to a plain pod": request(host="not-https"), "HTTP to a pod with TLS": request(host="only-https"),
    **{f"the response {path} over HTTPS": request(path, host="https") for path in RESPONSES if path != "/socket"},
    "a WebSocket over HTTPS": request("/socket", "Connection: Upgrade", "Upgrade: websocket", host="https"),
    "plain": request(), "TLS": request(via="tls"), "HEAD": request(method="HEAD"), "TRACE": request(method="TRACE"),
    "CONNECT": request("a.example:443", method="CONNECT"), "an unknown method": request(method="PURGE"),
    "HTTP/1.0": request(version="1.0"), "HTTP/1.0 with keep-alive": request("/", "Connection: keep-alive", version="1.0"),
    "HTTP/1.0 without a host": request(version="1.0", host=""), "HTTP/3.0": request(version="3.0"),
    "no host": request(host=""), "an unknown host": request(host="b.example"), "a host with a port": request(host="A.example.:81"),
    "an absolute target": request("http://a.example/api/x"), "an absolute target for another host": request("http://a.example/", host="b"),
    "repeated fields": request("/", "Accept: a", "Accept: b", "Cookie: a=1", "Authorization: Bearer x"),
    "hop-by-hop fields": request("/", "Keep-Alive: 5", "TE: trailers", "Proxy: evil"),
    "a field named by Connection": request("/", "Connection: x-hop", "X-Hop: 1"),
    "a request ID": request("/", "X-Request-ID: mine"), "an underscore": request("/", "X_Name: 1"),
    "a space in a field name": request("/", "X Name: 1"), "a field of 7 KB": request("/", "X: " + "a" * 7000),
    "a field of 40 KB": request("/", "X: " + "a" * 40000),
    "forged fields": request("/", *FORWARDED, "X-Real-IP: 6.6.6.6", "X-Forwarded-Host: b", "X-Scheme: https", "X-Forwarded-Scheme: https"),
    "a forged Forwarded field": request("/", "Forwarded: for=6.6.6.6"),
    "a trusted proxy": request("/", *FORWARDED, "Forwarded: for=192.0.2.1", source=PROXY),
    "a trusted proxy without fields": request(source=PROXY),
    "two trusted proxies": request("/", f"X-Forwarded-For: 192.0.2.1, {PROXY}", source=PROXY),
    "a client with a port": request("/", "X-Forwarded-For: [2001:db8::1]:5000", source=PROXY),
    "an invalid client": request("/", "X-Forwarded-For: unknown", source=PROXY),
    "a forwarded scheme without a port": request("/", "X-Forwarded-Proto: https", source=PROXY),
    "a forwarded host": request("/", "X-Forwarded-Host: b.example, c.example", source=PROXY),
    "an allowed client of a trusted proxy": request("/", *FORWARDED, host="listed", source=PROXY),
    "a forged allowed client": request("/", *FORWARDED, host="listed", source="127.0.0.8"),
    **{f"{via} for {host}": request("/", *FORWARDED[:1], host=host, via=via) for via in ("v1", "v2", "v1 TLS", "v2 TLS") for host in ("a.example", "listed")},
    "no PROXY header": request(via="balancer port", source=BALANCER),
    **{f"the path {path}": request(path) for path in
       "/api /api/ /api/x?a=%20&b /apix /API //api//x /./api /%61pi /api%2Fx /api/../x /x/../api /../x /exact /exact/ /a%20b /a%00 /strip /strip/x?y".split()},
    "a redirect": request("/x?y", host="secure:80"), "a redirect of a directory": request("/x/", host="secure"),
    "a redirect of a POST": post(3, target="/x", host="secure"), "no redirect for TLS": request(host="secure", via="tls"),
    "no redirect behind TLS": request("/", *FORWARDED, host="secure", source=PROXY),
    "a redirect to the forwarded host": request("/x", "X-Forwarded-Host: b.example", host="secure", source=PROXY),
    "the largest body": post(BODY_BYTES_MAX), "too large a body": post(BODY_BYTES_MAX + 1),
    "the largest body in small chunks": chunked(b"1\r\nx\r\n" * BODY_BYTES_MAX), "too many chunks": chunked(b"1\r\nx\r\n" * (BODY_BYTES_MAX + 1)),
    "a chunk extension": chunked(b"1;a=b\r\nx\r\n"), "a malformed chunk": chunked(b"z\r\n"),
    "two lengths": post(1, "Content-Length: 2"), "a length and chunks": post(5, "Transfer-Encoding: chunked"),
    "an unknown coding": request("/", "Transfer-Encoding: gzip", method="POST"),
    "Expect": post(3, "Expect: 100-continue", body=b"", later=b"abc"),
    "Expect with too large a body": post(9999, "Expect: 100-continue", body=b"", later=b""),
    "an unknown expectation": post(3, "Expect: more"),
    "a WebSocket": request("/socket", "Connection: keep-alive, Upgrade", "Upgrade: websocket"),
    **{f"the response {path}": request(path) for path in RESPONSES if path != "/socket"},
    "a timeout": post(1, target="/slow"), "a refused connection": request(host="refused"), "one refusing pod": post(1, host="partly"),
    **{f"a retry of {method}": post(0, target="/once?once" + method, method=method, host="two") for method in ("GET", "PUT", "DELETE", "POST", "PATCH")},
}
# The keys of the observation in which Shoal deliberately differs.
DELIBERATE = {
    "a field named by Connection": {"x-hop"}, "an underscore": {"x_name"}, "a forged Forwarded field": {"forwarded"},
    "a forwarded host": {"host"}, "a forwarded scheme without a port": {"x-forwarded-port"},
    "a redirect of a directory": {"Location"}, "a field of 40 KB": {"status"}, "CONNECT": {"status"}, "the path /api%2Fx": {"pod"},
    # The regular expression of ingress-nginx is not anchored at its start.
    **dict.fromkeys(title for title in CORS_REQUESTS if "xhttps" in title and title.endswith("cors-some")),
    **dict.fromkeys(["the path /api/../x", "the path /x/../api", "the path /a%00", "a chunk extension", "an absolute target for another host"]),
}


def exchange(ports, data, method, source=CLIENT, via="plain", later=None):
    """Returns the status, some fields of the response, and what the pod saw."""
    with contextlib.ExitStack() as stack:
        client = stack.enter_context(socket.create_connection(("127.0.0.1", ports[via]), 30, (source, 0)))
        if "tls" in via.lower():
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            client = stack.enter_context(context.wrap_socket(client, server_hostname="a.example"))
        client.sendall(data)
        seen, response = {}, http.client.HTTPResponse(client, method=method)
        try:
            if later is not None:
                seen["first status"] = response.fp.peek()[9:12]
                client.sendall(later)
            response.begin()
            seen["status"] = response.status
            seen.update({name: response.getheader(name) for name in ("Location", "Set-Cookie", "ETag", "Retry-After", "Upgrade")})
            seen["CORS"] = sorted((name.lower(), value) for name, value in response.getheaders() if name.lower().startswith("access-control-"))
            if response.status == 200:
                seen["keeps alive"] = not response.will_close or response.length is None
                body = response.read()
                seen.update(json.loads(body) if body.startswith(b"{") else {"text": body})
        except (ConnectionError, http.client.IncompleteRead):
            seen["is cut off"] = True
    if len(seen.get("x-request-id", "")) == 32:
        seen["x-request-id"] = "random"
    if seen.get("x-forwarded-port") == str(ports[via]):
        seen["x-forwarded-port"] = "that of the load balancer"
    return {key: value for key, value in seen.items() if key not in ("connection", "content-length", "transfer-encoding")}


def free_ports(*names):
    with contextlib.ExitStack() as stack:
        return {name: stack.enter_context(listen()).getsockname()[1] for name in names}


def start(stack, command, port):
    process = stack.enter_context(subprocess.Popen(command))
    stack.callback(process.kill)
    while True:
        assert process.poll() is None, f"{command[0]} did not start"
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.05)


def nginx_config(directory, ports, pods):
    """The maps stand for the Lua code of ingress-nginx. use-forwarded-headers applies to the trusted proxy."""

    def server(host, locations):
        return (f"server {{ listen 127.0.0.1:{ports['plain']}; listen 127.0.0.1:{ports['tls']} ssl; listen 127.0.0.1:{ports['balancer port']} proxy_protocol;"
                f"listen 127.0.0.1:{ports['balancer TLS port']} ssl proxy_protocol; server_name {host}; {locations} }}\n")

    def prefix(path, to):
        return f"location = {path} {{ proxy_pass http://{to}; }} location {path}/ {{ proxy_pass http://{to}; }}"

    def root(to, rules=""):
        return f"location / {{ {rules} proxy_pass http://{to}; }}"

    def cors(origins=None):
        fields = "".join(f"more_set_headers 'Access-Control-{name}: {value}';" for name, value in {"Allow-Origin": "$http_origin", **CORS}.items())
        return ((f"if ($http_origin ~* ({origins})$) {{ set $cors true; }}" if origins else "set $http_origin *; set $cors true;")
                + f"if ($request_method = OPTIONS) {{ set $cors ${{cors}}options; }} if ($cors = true) {{ {fields} }}"
                + f"if ($cors = trueoptions) {{ {fields} return 204; }}")

    some_origins = r"(https://a\.example)|(http://[A-Za-z0-9\-]+\.b\.example:81)|(null)"
    upstreams = "".join(f"upstream {name} {{ {''.join('server %s:%d max_fails=0;' % each for each in addresses)} }}\n" for name, addresses in pods.items())
    paths = "".join(f"{kind}_temp_path {directory}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    return rf"""load_module {pathlib.Path(NGINX).parents[1]}/lib/nginx/modules/ngx_http_headers_more_filter_module.so;
daemon off; master_process off; pid {directory}/pid; events {{}}
http {{
  access_log off; {paths} ssl_certificate {directory}/chain; ssl_certificate_key {directory}/key;
  set_real_ip_from {PROXY}; real_ip_header X-Forwarded-For; real_ip_recursive on;
  map $proxy_protocol_addr $client {{ '' $remote_addr; default $proxy_protocol_addr; }}
  map $client $is_listed {{ 192.0.2.1 1; {CLIENT} 1; }}
  map $http_upgrade $connection_upgrade {{ default upgrade; '' ''; }}
  map $http_x_request_id $req_id {{ default $http_x_request_id; '' $request_id; }}
  map $realip_remote_addr:$http_x_forwarded_proto $pass_scheme {{ "~^{PROXY}:(.+)" $1; default $scheme; }}
  map $realip_remote_addr:$http_x_forwarded_host $best_host {{ "~^{PROXY}:([^,]+)" $1; default $http_host; }}
  map $realip_remote_addr:$http_x_forwarded_port:$proxy_protocol_server_port:$scheme $pass_port {{
    "~^{PROXY}:(\d+)" $1; "~:(\d+):https?$" $1; "~https$" 443; default 80; }}
  map $best_host $redirect_host {{ "~^([^:]*)" $1; }}
  map $request_uri $redirect_uri {{ "~^(.*?)/?$" $1; }}
  client_max_body_size {BODY_BYTES_MAX}; large_client_header_buffers 4 8k; underscores_in_headers off;
  proxy_http_version 1.1; proxy_buffering off; proxy_redirect off; proxy_read_timeout 2s;
  proxy_next_upstream error timeout; proxy_next_upstream_tries 3;
  proxy_set_header Host $best_host; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $connection_upgrade;
  proxy_set_header X-Request-ID $req_id; proxy_set_header X-Real-IP $client; proxy_set_header X-Forwarded-For $client;
  proxy_set_header X-Forwarded-Host $best_host; proxy_set_header X-Forwarded-Port $pass_port; proxy_set_header Proxy "";
  proxy_set_header X-Forwarded-Proto $pass_scheme; proxy_set_header X-Forwarded-Scheme $pass_scheme; proxy_set_header X-Scheme $pass_scheme;
  proxy_set_header X-Original-Forwarded-For $http_x_forwarded_for; proxy_set_header X-Original-Forwarded-Host $http_x_forwarded_host;
  {upstreams}
  {server("_", "return 404;")}
  {server("a.example", root("web") + prefix("/api", "api") + "location = /exact { proxy_pass http://api; }"
          'location ~* "^/strip(/|$)(.*)" { rewrite "(?i)/strip(/|$)(.*)" /$2 break; proxy_pass http://api; }')}
  {server("listed", root("web", "if ($is_listed = '') { return 403; }"))}
  {server("secure", root("web", "if ($pass_scheme = http) { return 308 https://$redirect_host$redirect_uri; }"))}
  {"".join(server(name, root(name)) for name in ("refused", "partly", "two"))}
  {server("cors-all", root("web", cors()))} {server("cors-some", root("web", cors(some_origins)))}
  {server("cors-denied", root("web", cors() + "deny all;"))} {server("cors-refused", root("refused", cors()))}
  {server("https", "location / { proxy_pass https://tls; }")} {server("not-https", "location / { proxy_pass https://web; }")}
  {server("only-https", root("tls"))}
}}"""


def start_haproxy(stack, path, plain_port, tls_port):
    """Returns the ports that lead to the proxy with each version of the PROXY protocol."""
    ports = free_ports("v1", "v2", "v1 TLS", "v2 TLS")
    path.write_text("defaults\n mode tcp\n timeout connect 30s\n timeout client 30s\n timeout server 30s\n" + "".join(
        f"listen l{port}\n bind 127.0.0.1:{port}\n server s 127.0.0.1:{tls_port if 'TLS' in name else plain_port} source {BALANCER} "
        f"{'send-proxy' if 'v1' in name else 'send-proxy-v2 proxy-v2-options crc32c'}\n" for name, port in ports.items()))
    start(stack, [HAPROXY, "-db", "-n", "100", "-f", path], ports["v2 TLS"])
    return ports


def start_shoal(stack, pods, pem):
    edge, options = Edge(SHOAL), {"body_max": BODY_BYTES_MAX, "silence_ms": 2000}
    stack.callback(edge.close)
    edits = "".join(f"-Access-Control-{name}\n+Access-Control-{name}: {value}\n" for name, value in CORS.items())

    def site(host, to, **settings):
        return routes(host, (host, "/", False, to), **options, **settings)

    edge.feed(frame(BEGIN), site("cors-all", "web", cors=("*", edits)), site("cors-refused", "refused", cors=("*", edits)),
              site("cors-some", "web", cors=("https://a.example,http://*.b.example:81,null,", edits)),
              site("cors-denied", "web", cors=("*", edits), rules_of_access=access(allow=["192.0.2.1"])),
              site("https", "tls", tls=True), site("not-https", "web", tls=True), site("only-https", "tls"),
              frame(TRUSTED_PROXIES, b"", cidrs(PROXY)[4:]), frame(PROXY_PROTOCOL, b"", cidrs(BALANCER)[4:]),
              certificate("a", *pem, "a.example"), *(backend(name, *addresses) for name, addresses in pods.items()),
              routes("a", ("a.example", "/", False, "web"), ("a.example", "/api", False, "api"), ("a.example", "/exact", True, "api"),
                     ("a.example", "/strip", False, "api", "/", False), *((name, "/", False, name) for name in ("refused", "partly", "two")), **options),
              routes("listed", ("listed", "/", False, "web"), rules_of_access=access(allow=["192.0.2.1", CLIENT]), **options),
              routes("secure", ("secure", "/", False, "web"), redirects=True, **options), frame(END))
    return {"plain": edge.http, "tls": edge.https, "balancer port": edge.http, "balancer TLS port": edge.https}


def observe(stack, path, ports):
    Pod.seen.clear()
    ports = ports | start_haproxy(stack, path, ports["balancer port"], ports["balancer TLS port"])
    return {title: exchange(ports, **arguments) for title, arguments in REQUESTS.items()}


def main(stack, directory):
    web, api, closed = Pod("web").server_address, Pod("api").server_address, ("127.0.0.1", 1)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    pods = {"tls": [Pod("tls", tls).server_address], "web": [web], "api": [api], "refused": [closed], "partly": [closed, web], "two": [web, Pod("web").server_address]}
    pem, ports = make_certificate("a.example"), free_ports("plain", "tls", "balancer port", "balancer TLS port")
    for name, text in ("chain", pem[0]), ("key", pem[1]), ("nginx.conf", nginx_config(directory, ports, pods)):
        (directory / name).write_text(text)
    tls.load_cert_chain(directory / "chain", directory / "key")
    start(stack, [NGINX, "-e", directory / "error.log", "-c", directory / "nginx.conf"], ports["plain"])
    expected, actual = observe(stack, directory / "nginx.cfg", ports), observe(stack, directory / "shoal.cfg", start_shoal(stack, pods, pem))
    failures = 0
    for title in REQUESTS:
        keys = {key for key in expected[title] | actual[title] if expected[title].get(key) != actual[title].get(key)}
        # None stands for a request that only one of them accepts.
        deliberate = DELIBERATE.get(title, set())
        if keys != deliberate and not (deliberate is None and keys & {"status", "CORS"}):
            failures += 1
            print(f"{title}: " + ("; ".join(f"{key}: nginx {expected[title].get(key)}, Shoal {actual[title].get(key)}" for key in sorted(keys)) or "no longer differs"))
    print(f"{len(REQUESTS)} requests, {len(DELIBERATE)} deliberate differences, {failures} others")
    return bool(failures)


with tempfile.TemporaryDirectory() as temporary, contextlib.ExitStack() as processes:
    sys.exit(main(processes, pathlib.Path(temporary)))
