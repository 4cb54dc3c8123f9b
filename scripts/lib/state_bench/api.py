"""Implements scripts/bench api. Arguments: ROOT RUN RUN_DIR AGENTS PODS SECONDS [FLAG...]

Sends API requests to the first agent, and exits 1 if they delay gossip."""

import json
import ssl
import sys
import threading
import time

from cluster import NEVER, REPLICAS, Table, Cluster, cpu_busy, fill, fleets, load

GETS = 3000
LISTS = 10
LISTERS = 4
TLS_A_SECOND = 100
TLS_THREADS = 8
WATCHES = 500
PODS_PATH = "/api/v1/pods"
# These requests visit every pod as well.
SCAN_PATHS = ["/shoal/v1/problems", "/metrics"]
TURN_US_MAX = 20000
# `gossip status` reports the longest event loop iteration within this window.
WINDOW_S = 62


class Client:
    """One connection, one request at a time."""

    def __init__(self, cluster):
        self.stream = cluster.shoal.connect(cluster.measured[0])
        self.stream.settimeout(60)
        self.data = b""

    def send(self, path):
        self.stream.sendall(f"GET {path} HTTP/1.1\r\nHost: shoal\r\n\r\n".encode())

    def more(self):
        piece = self.stream.recv(1 << 20)
        if not piece:
            raise SystemExit("the agent closed the connection")
        self.data += piece

    def get(self, path):
        """Returns the raw response body. Chunks are not decoded, because only the end of the body matters."""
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


def measure_reads(cluster, table):
    client = Client(cluster)
    took, _ = timed(client, "/apis/apps/v1/namespaces/default/deployments/web-0", GETS)
    table.add("get: median, p99", f"{milliseconds(took, 0.5)} {milliseconds(took, 0.99)}", "p99 <= 2 ms")
    table.add("gets per second, one client", f"{GETS / sum(took):.0f}")
    cpu = fleets.cpu_s(cluster.measured[0].agent_pid)
    took, size = timed(client, PODS_PATH, LISTS)
    cpu = fleets.cpu_s(cluster.measured[0].agent_pid) - cpu
    table.add("list of all pods: median, size", f"{milliseconds(took, 0.5)} {size / 1e6:.1f} MB", "<= 100 ms")
    table.add("  agent CPU time per list", f"{1000 * cpu / LISTS:.0f} ms")
    for path in SCAN_PATHS:
        took, size = timed(client, path, LISTS)
        table.add(f"{path}: median, size", f"{milliseconds(took, 0.5)} {size / 1e6:.1f} MB")


def health(cluster):
    """Returns the total number of suspicions and declared failures. Client load must not increase it."""
    counts = [cluster.shoal.status(machine)["protocol"] for machine in cluster.measured]
    return sum(count["suspicionsRaised"] + count["deathsDeclared"] for count in counts)


def new_access(cluster):
    """Returns a token for the Kubernetes API port."""
    client, body = Client(cluster), json.dumps({"name": "bench", "role": "view"})
    client.stream.sendall(f"POST /shoal/v1/access HTTP/1.1\r\nHost: shoal\r\nContent-Type: application/json\r\n"
                          f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
    while b'"token":"' not in client.data:
        client.more()
    return client.data.split(b'"token":"')[1].split(b'"')[0].decode()


def open_tls(cluster, token, context):
    """Connects with TLS, sends one small request and disconnects. Returns whether the request succeeded."""
    request = f"GET /api/v1/namespaces/default HTTP/1.1\r\nHost: shoal\r\nAuthorization: Bearer {token}\r\nConnection: close\r\n\r\n"
    with context.wrap_socket(cluster.measured[0].connect_tcp(6443)) as stream:
        stream.sendall(request.encode())
        return stream.recv(4096).startswith(b"HTTP/1.1 200")


def measure_storm(cluster, table, seconds):
    """Runs clients that list all pods in a loop, while a new TLS client connects every 10 ms."""
    token, context = new_access(cluster), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    cluster.pass_time(WINDOW_S)
    before, end, lists, served = health(cluster), time.monotonic() + seconds, [], []

    def run():
        client = Client(cluster)
        while time.monotonic() < end:
            client.get(PODS_PATH)
            lists.append(1)
            client.get(SCAN_PATHS[len(lists) % len(SCAN_PATHS)])

    def come(first):
        for number in range(first, seconds * TLS_A_SECOND, TLS_THREADS):
            time.sleep(max(0, end - seconds + number / TLS_A_SECOND - time.monotonic()))
            if time.monotonic() < end:
                served.append(open_tls(cluster, token, context))

    threads = [threading.Thread(target=run) for _ in range(LISTERS)]
    threads += [threading.Thread(target=come, args=(number,)) for number in range(TLS_THREADS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    net = cluster.shoal.status(cluster.measured[0])["net"]
    doubts = health(cluster) - before
    table.add(f"{LISTERS} clients list for {seconds} s: lists", f"{len(lists)}")
    table.add("  new TLS connections per second, all served", f"{len(served) / seconds:.0f}", f"{TLS_A_SECOND}")
    table.add("  longest event loop iteration", f"{net['event_loop_longest_us'] / 1000:.1f} ms")
    table.add("  most CPU time in one iteration", f"{net['event_loop_longest_cpu_us'] / 1000:.1f} ms", "<= 20 ms")
    table.add("  members suspected or declared dead", f"{doubts}", "0")
    return net["event_loop_longest_cpu_us"] <= TURN_US_MAX and doubts == 0 and served and all(served)


def measure_watches(cluster, table):
    agent = cluster.measured[0]
    rss, watches = cluster.rss_mib(agent), []
    revision = cluster.shoal.get(agent, "/api/v1/namespaces?limit=1").rsplit(b'"resourceVersion":"', 1)[1].split(b'"')[0].decode()
    for _ in range(WATCHES):
        client = Client(cluster)
        client.send(f"{PODS_PATH}?watch=1&resourceVersion={revision}")
        watches.append(client)
    cluster.pass_time(2)
    table.add(f"{WATCHES} watches of all pods: memory per watch", f"{1024 * (cluster.rss_mib(agent) - rss) / WATCHES:.1f} KiB")
    cpu = fleets.cpu_s(agent.agent_pid)
    cluster.write_for(10, 10, "noise")
    table.add("  CPU usage with 10 unrelated writes per second", f"{10 * (fleets.cpu_s(agent.agent_pid) - cpu):.1f} %")
    for client in watches:
        client.stream.close()


def main():
    root, run, run_dir, *counts = sys.argv[1:7]
    agents_count, pods, seconds = map(int, counts)
    cluster = Cluster(root, run, run_dir, agents_count, pods, sys.argv[7:])
    table = Table()
    table.add("host load average before", load())
    cluster.start_all()
    fill(cluster, table)
    equal = cluster.await_equal(600, lambda status: status["protocol"]["assignments"] >= pods - pods % REPLICAS)
    if equal == NEVER:
        raise SystemExit("the nodes did not converge")
    cpu_busy()
    measure_reads(cluster, table)
    calm = measure_storm(cluster, table, seconds)
    measure_watches(cluster, table)
    cluster.stop_all()
    table.show(f"{agents_count} agents, {pods} pods")
    sys.exit(0 if calm else 1)


main()
