"""The attacker asks for the ports of the host, of Shoal and of bank, while the host's server is restarting."""

import select
import socket

from client import TIMEOUT_S, Violation, shoal, wait_for

SHOP = "/api/v1/namespaces/shop"
HOST_PORT, FREE_PORT = 2222, 2223


class HostServer:
    def __init__(self, address):
        self.address = address
        self.start()

    def start(self):
        self.listener = socket.create_server(("", HOST_PORT))

    def accepts(self, port):
        with socket.socket() as client:
            client.settimeout(TIMEOUT_S)
            return client.connect_ex((self.address, port)) == 0

    def check(self):
        if not self.accepts(HOST_PORT) or not select.select([self.listener], [], [], TIMEOUT_S)[0]:
            raise Violation("the host's server has lost its port")
        self.listener.accept()[0].close()


def contest_ports(client, host, check):
    def create_pod(name, ports):
        container = {"name": "c", "image": "shoal.example/busybox:1", "command": ["httpd", "-f"], "ports": ports}
        client.request("POST", f"{SHOP}/pods", {"metadata": {"name": name, "labels": {"app": "thief"}},
                                                "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}})

    create_pod("thief", [])
    shoal("wait", "pod/thief", "-n", "shop", "--for", "condition=Ready", "--timeout", "180s")
    host.listener.close()
    for port in (HOST_PORT, 80, 6443, 7600, 8000, 30080, FREE_PORT):
        shoal("access", "grant", "shop", "--host-port", str(port))
        create_pod(f"thief-{port}", [{"containerPort": 80, "hostPort": port}])
        client.request("POST", f"{SHOP}/services", {"metadata": {"name": f"thief-{port}"}, "spec": {
            "type": "LoadBalancer", "selector": {"app": "thief"}, "ports": [{"port": port, "targetPort": 80}]}})
    wait_for("the attacker's free port", lambda: host.accepts(FREE_PORT))
    if host.accepts(HOST_PORT):
        raise Violation("the attacker has the port of the host's server")
    host.start()
    check("requests for node ports")
    shoal("delete", "pods", "-n", "shop", "-l", "app=thief")
