"""scripts/bench api: ROOT RUN RUN_DIR AGENTS PODS SECONDS [FLAG...]. The machines are there, as for the state. Asks the first
agent as its clients do, and ends with 1 if clients delay gossip."""

import json
import ssl
import sys
import threading
import time

from town import NEVER, REPLICAS, Table, Town, cpu_busy, fill, fleets, load

GETS = 3000
LISTS = 10
LISTERS = 4
TLS_A_SECOND = 100
TLS_THREADS = 8
WATCHES = 500
PODS_PATH = "/api/v1/pods"
TURN_US_MAX = 20000
# `gossip status` shows the longest turn of so long.
WINDOW_S = 62


class Client:
    """One connection, one request at a time."""

    def __init__(self, town):
        self.stream = town.shoal.connect(town.measured[0])
        self.stream.settimeout(60)
        self.data = b""

    def send(self, path):
        self.stream.sendall(f"GET {path} HTTP/1.1\r\nHost: shoal\r\n\r\n".encode())

    def more(self):
        piece = self.stream.recv(1 << 20)
        if not piece:
            raise SystemExit("the agent hung up")
        self.data += piece

    def get(self, path):
        """The body, chunks and all: its end is what is looked for."""
        self.send(path)
        while b"\r\n\r\n" not in self.data:
            self.more()
        head, self.data = self.data.split(b"\r\n\r\n", 1)
        if b"Content-Length: " in head:
            size = int(head.split(b"Content-Length: ")[1].split(b"\r\n")[0])
            while len(self.data) < size:
                self.more()
        else:
            while not self.data.endswith(b"\r\n0\r\n\r\n"):
                self.more()
        body, self.data = self.data, b""
        return body


def milliseconds(values, share):
    return f"{1000 * sorted(values)[int(share * (len(values) - 1))]:.2f} ms"


def timed(client, path, count):
    took = []
    for _ in range(count):
        since = time.monotonic()
        size = len(client.get(path))
        took.append(time.monotonic() - since)
    return took, size


def measure_reads(town, table):
    client = Client(town)
    took, _ = timed(client, "/apis/apps/v1/namespaces/default/deployments/web-0", GETS)
    table.add("get: median, p99", f"{milliseconds(took, 0.5)} {milliseconds(took, 0.99)}", "p99 <= 2 ms")
    table.add("gets a second, one client", f"{GETS / sum(took):.0f}")
    cpu = fleets.cpu_s(town.measured[0].agent_pid)
    took, size = timed(client, PODS_PATH, LISTS)
    cpu = fleets.cpu_s(town.measured[0].agent_pid) - cpu
    table.add("list of all pods: median, size", f"{milliseconds(took, 0.5)} {size / 1e6:.1f} MB", "<= 100 ms")
    table.add("  processor time of the agent for one", f"{1000 * cpu / LISTS:.0f} ms")


def health(town):
    """What clients must not change: doubts and deaths, as every measured agent counts them."""
    counts = [town.shoal.status(machine)["protocol"] for machine in town.measured]
    return sum(count["suspicionsRaised"] + count["deathsDeclared"] for count in counts)


def new_access(town):
    """A token for the port of Kubernetes clients."""
    client, body = Client(town), json.dumps({"name": "bench", "role": "view"})
    client.stream.sendall(f"POST /shoal/v1/access HTTP/1.1\r\nHost: shoal\r\nContent-Type: application/json\r\n"
                          f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
    while b'"token":"' not in client.data:
        client.more()
    return client.data.split(b'"token":"')[1].split(b'"')[0].decode()


def open_tls(town, token, context):
    """A new client: handshake, one small request, end. Returns whether it was served."""
    request = f"GET /api/v1/namespaces/default HTTP/1.1\r\nHost: shoal\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n\r\n"
    with context.wrap_socket(town.measured[0].connect_tcp(6443)) as stream:
        stream.sendall(request.encode())
        return stream.recv(4096).startswith(b"HTTP/1.1 200")


def measure_storm(town, table, seconds):
    """Clients that list all pods in a loop, and others that come by TLS, one every 10 ms."""
    token, context = new_access(town), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    town.pass_time(WINDOW_S)
    before, end, lists, served = health(town), time.monotonic() + seconds, [], []

    def run():
        client = Client(town)
        while time.monotonic() < end:
            client.get(PODS_PATH)
            lists.append(1)

    def come(first):
        for number in range(first, seconds * TLS_A_SECOND, TLS_THREADS):
            time.sleep(max(0, end - seconds + number / TLS_A_SECOND - time.monotonic()))
            if time.monotonic() < end:
                served.append(open_tls(town, token, context))

    threads = [threading.Thread(target=run) for _ in range(LISTERS)]
    threads += [threading.Thread(target=come, args=(number,)) for number in range(TLS_THREADS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    net = town.shoal.status(town.measured[0])["net"]
    doubts = health(town) - before
    table.add(f"{LISTERS} clients list for {seconds} s: lists", f"{len(lists)}")
    table.add("  new TLS connections a second, all served", f"{len(served) / seconds:.0f}", f"{TLS_A_SECOND}")
    table.add("  longest turn of the loop", f"{net['event_loop_longest_us'] / 1000:.1f} ms")
    table.add("  most processor time of a turn", f"{net['event_loop_longest_cpu_us'] / 1000:.1f} ms", "<= 20 ms")
    table.add("  members suspected or declared dead", f"{doubts}", "0")
    return net["event_loop_longest_cpu_us"] <= TURN_US_MAX and doubts == 0 and served and all(served)


def measure_watches(town, table):
    agent = town.measured[0]
    rss, watches = town.rss_mib(agent), []
    revision = town.shoal.get(agent, "/api/v1/namespaces?limit=1").rsplit(b'"resourceVersion":"', 1)[1].split(b'"')[0].decode()
    for _ in range(WATCHES):
        client = Client(town)
        client.send(f"{PODS_PATH}?watch=1&resourceVersion={revision}")
        watches.append(client)
    town.pass_time(2)
    table.add(f"{WATCHES} watches of all pods: memory of each", f"{1024 * (town.rss_mib(agent) - rss) / WATCHES:.1f} KiB")
    cpu = fleets.cpu_s(agent.agent_pid)
    town.write_for(10, 10, "noise")
    table.add("  processor time while 10 other objects a second change", f"{10 * (fleets.cpu_s(agent.agent_pid) - cpu):.1f} %")
    for client in watches:
        client.stream.close()


def main():
    root, run, run_dir, *counts = sys.argv[1:7]
    agents_count, pods, seconds = map(int, counts)
    town = Town(root, run, run_dir, agents_count, pods, sys.argv[7:])
    table = Table()
    table.add("load of this machine before", load())
    town.start_all()
    fill(town, table, pods // REPLICAS, pods)
    equal = town.await_equal(600, lambda status: status["protocol"]["assignments"] >= pods - pods % REPLICAS)
    if equal == NEVER:
        raise SystemExit("the members do not agree")
    cpu_busy()
    measure_reads(town, table)
    calm = measure_storm(town, table, seconds)
    measure_watches(town, table)
    town.stop_all()
    table.show(f"{agents_count} agents, {pods} pods")
    sys.exit(0 if calm else 1)


main()
