#!/usr/bin/env python3
"""Sends the same requests to the ingress proxy and to nginx, configured as ingress-nginx configures it.

    compare_access.py SHOAL NGINX HTPASSWD
"""

import concurrent.futures
import itertools
import pathlib
import socket
import subprocess
import sys
import tempfile
import time

from access_rig import Pod, ask, basic
from rig import BEGIN, END, Edge, access, backend, frame, listen, routes

SHOAL, NGINX, HTPASSWD = sys.argv[1:]
SCHEMES = {"apr1": ["-m"], "bcrypt": ["-B"], "costly": ["-B", "-C", "10"], "sha1": ["-s"], "sha256": ["-2"],
           "sha512": ["-5", "-r", "9000"], "des": ["-d"], "plain": ["-p"]}
PASSWORDS = ["secret", "", "with:colon and space", "pässwörd", "x" * 100]
SOURCES = ["127.0.0.1", "127.0.1.1", "127.0.1.2", "127.0.2.1"]


def make_users():
    return "# a comment\n" + "".join(
        subprocess.run([HTPASSWD, "-nb", *flags, f"{scheme}{number}", password], capture_output=True, text=True, check=True).stdout
        for scheme, flags in SCHEMES.items() for number, password in enumerate(PASSWORDS))


def make_policies(users):
    """Returns the arguments of `access` for each host."""
    policies = {"auth": {"users": users, "realm": "Authentication Required - a model"},
                "rpm": {"rpm": 2}, "burst": {"rpm": 2, "burst": 1}, "both": {"rps": 100, "rpm": 1},
                "exempt": {"rpm": 1, "unlimited": ["127.0.1.0/24"]}, "guess": {"rpm": 1, "users": users},
                "connections": {"connections": 2}}
    for number, (allow, deny, file, satisfy_any) in enumerate(
            itertools.product([[], ["127.0.1.0/24"]], [[], ["127.0.1.2", "127.0.2.0/24"]], [None, users], [False, True])):
        policies[f"mix{number}"] = {"allow": allow, "deny": deny, "users": file, "satisfy_any": satisfy_any}
    return policies


def nginx_server(directory, port, pod, host, allow=(), deny=(), users=None, realm="", satisfy_any=False, rps=0, rpm=0, burst=5,
                 connections=0, unlimited=()):
    zones = f"geo $exempt_{host} {{ default 0; {' '.join(f'{each} 1;' for each in unlimited)} }}\n"
    zones += f'map $exempt_{host} $key_{host} {{ 0 $binary_remote_addr; 1 ""; }}\n'
    rules = [f"deny {each};" for each in deny] + [f"allow {each};" for each in allow] + ["deny all;"] * bool(allow)
    rules += ["satisfy any;"] * satisfy_any
    if users is not None:
        rules.append(f'auth_basic "{realm}"; auth_basic_user_file {directory}/users; proxy_set_header Authorization "";')
    for rate, unit in (rps, "s"), (rpm, "m"):
        if rate:
            zones += f"limit_req_zone $key_{host} zone={host}_{unit}:1m rate={rate}r/{unit};\n"
            rules.append(f"limit_req zone={host}_{unit} burst={rate * burst} nodelay;")
    if connections:
        zones += f"limit_conn_zone $key_{host} zone={host}_conn:1m;\n"
        rules.append(f"limit_conn {host}_conn {connections};")
    return (f"{zones}server {{ listen 127.0.0.1:{port}; server_name {host}; "
            f"location / {{ {' '.join(rules)} proxy_pass http://127.0.0.1:{pod.server_address[1]}; }} }}\n")


def start_nginx(directory, pod, policies, users):
    with listen() as free:
        port = free.getsockname()[1]
    paths = "".join(f"{kind}_temp_path {directory}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    servers = "".join(nginx_server(directory, port, pod, host, **policy) for host, policy in policies.items())
    (directory / "users").write_text(users)
    (directory / "nginx.conf").write_text(f"daemon off; master_process off; pid {directory}/pid; events {{}}\n"
                                          f"http {{ access_log off; variables_hash_max_size 8192; {paths}\n{servers}}}")
    process = subprocess.Popen([NGINX, "-e", directory / "error.log", "-c", directory / "nginx.conf"])
    while True:
        assert process.poll() is None, "nginx did not start"
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return process, port
        time.sleep(0.05)


def observe(port, pod, policies):
    """Returns the response to each request of the comparison."""
    seen = {}
    for scheme, (number, password) in itertools.product(SCHEMES, enumerate(PASSWORDS)):
        for attempt in password, password + "x", password[:-1], password.upper():
            seen[scheme, password, attempt] = ask(port, Host="auth", Authorization=basic(f"{scheme}{number}:{attempt}"))
    good = basic("apr10:secret")
    for value in "", "Basic", "Basic !", "Bearer x", basic(":"), basic("nobody:x"), basic("apr10"), "bAsIc  " + good.split()[1]:
        seen[value] = ask(port, Host="auth", Authorization=value)
    for host, source, value in itertools.product(policies, SOURCES, ["", good, basic("apr10:wrong")]):
        if host.startswith("mix") and value:
            seen[host, source, value] = ask(port, source=source, Host=host, Authorization=value)
        elif host.startswith("mix"):
            seen[host, source] = ask(port, source=source, Host=host)
    for host, source, number in itertools.product(["rpm", "burst", "both", "exempt", "guess"], SOURCES, range(14)):
        seen[host, source, number] = ask(port, source=source, Host=host)
    pod.release.clear()
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for _ in range(2):
            seen["connections", len(seen)] = ask(port, Host="connections")
            pool.submit(ask, port, "/held", Host="connections")
            pod.holding.acquire()
        for source in SOURCES:
            seen["connections", source] = ask(port, source=source, Host="connections")
        pod.release.set()
    return seen


def main(directory):
    users, pod = make_users(), Pod("pod")
    policies = make_policies(users)
    nginx, port = start_nginx(directory, pod, policies, users)
    edge = Edge(SHOAL)
    try:
        edge.feed(frame(BEGIN), backend("pod", pod.server_address),
                  *(routes(host, (host, "/", False, "pod"), rules_of_access=access(**policy)) for host, policy in policies.items()),
                  frame(END))
        expected, actual = observe(port, pod, policies), observe(edge.http, pod, policies)
    finally:
        edge.close()
        nginx.kill()
        nginx.wait()
    # nginx fails with 500 if crypt() rejects the hash, as it does for many plain passwords.
    different = [key for key in expected if expected[key] != actual[key] and (expected[key][0], actual[key][0]) != (500, 401)]
    for key in different:
        print(f"{key}: nginx {expected[key]}, Shoal {actual[key]}")
    print(f"{len(expected)} requests, {len(different)} differences; statuses {sorted({status for status, _ in actual.values()})}")
    return bool(different)


with tempfile.TemporaryDirectory() as name:
    sys.exit(main(pathlib.Path(name)))
