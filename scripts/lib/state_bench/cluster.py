"""A cluster with a large state: the measured agents, and load nodes that only pretend to run pods (tests/bench/load)."""

import json
import os
import random
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "gossip_bench"))

import agents
import fleet as fleets

NEVER = float("inf")
REPLICAS = 50
# A node can have at most 4,096 assignments.
DEPLOYMENTS_OF_A_LOADER = 80


def say(text):
    print(text, flush=True)


def load():
    with open("/proc/loadavg", encoding="ascii") as file:
        return file.read().split()[0]


def cpu_busy():
    """Returns the host's CPU usage since the last call, in percent."""
    with open("/proc/stat", encoding="ascii") as file:
        fields = [int(field) for field in file.readline().split()[1:9]]
    idle, total = fields[3] + fields[4], sum(fields)
    before = cpu_busy.before
    cpu_busy.before = idle, total
    return 100 * (1 - (idle - before[0]) / max(1, total - before[1]))


cpu_busy.before = (0, 0)


class Loader(fleets.Machine):
    """A load node (tests/bench/load), which owns all pods of some Deployments but runs no containers. Many share one
    machine."""

    def __init__(self, run_dir, number, index, deployments):
        super().__init__(run_dir, number)
        self.deployments = deployments
        self.name = f"load-{index}"
        self.port = 7601 + index
        self.dir_inside = f"/run/{self.name}"
        self.socket = f"{self.dir_inside}/shoal.sock"

    def command(self, command):
        return ["env", f"SHOAL_LOAD={self.deployments.start} {len(self.deployments)}", "/opt/shoal/bin/shoal-load", *command[1:],
                "--capacity", "cpu=1000,memory=1Ti,pods=4096", "--listen", f"{self.address}:{self.port}", "--run-dir", self.dir_inside, "--data-dir", f"/var/lib/shoal/{self.name}"]


class Cluster(fleets.Fleet):
    """The machines, grouped by role."""

    def __init__(self, root, run, run_dir, agents_count, assignments, flags):
        super().__init__(root, run, run_dir, agents_count)
        self.shoal = agents.Shoal(self, flags)
        self.parse = self.shoal.parse
        self.measured = list(self.machines)
        numbers = range(assignments // REPLICAS)
        self.loaders = [Loader(run_dir, agents_count + 1, index, numbers[first:first + DEPLOYMENTS_OF_A_LOADER])
                        for index, first in enumerate(range(0, len(numbers), DEPLOYMENTS_OF_A_LOADER))]
        self.machines += self.loaders
        self.random = random.Random(1)

    def command_of(self, machine):
        command = self.shoal.command()(machine)
        return machine.command(command) if machine in self.loaders else command

    def start_all(self):
        self.shoal.found()
        others = self.measured[1:] + self.loaders
        self.prepare(others, self.command_of)
        since = self.release(others)
        return time.monotonic() - since if self.await_members(180) else NEVER

    def await_members(self, seconds):
        """Polls each running agent until it sees all the others."""
        until, last = time.monotonic() + seconds, 0
        running = self.running()
        while time.monotonic() < until:
            while last < len(running) and self.shoal.sees_alive(running[last]) == len(running):
                last += 1
            if last == len(running):
                return True
            self.pass_time(0.2)
        return False

    def running(self):
        return [machine for machine in self.machines if machine.process]

    def await_equal(self, seconds, wanted=lambda status: True):
        """Returns the seconds until all running agents have the same digest and the first one satisfies the condition.
        Each round stops at the first mismatch, so that polling does not distort the measurement."""
        since = time.monotonic()
        reported = since
        last = self.running()[-1]
        while time.monotonic() < since + seconds:
            first = self.shoal.status(self.running()[0])
            if time.monotonic() > reported + 10:
                reported = time.monotonic()
                protocol = first["protocol"] if first else {}
                say(f"      {reported - since:.0f} s: {protocol.get('objects')} objects, {protocol.get('assignments')} assignments on the first agent")
            if first and wanted(first):
                # Query the agent that last differed first.
                order = [last] + [machine for machine in self.running()[1:] if machine is not last]
                last = next((machine for machine in order
                             if (self.shoal.status(machine) or {}).get("digest") != first["digest"]), None)
                if last is None:
                    return time.monotonic() - since
            self.pass_time(0.1)
        return NEVER

    def await_assignments(self, machine, count):
        until = time.monotonic() + 300
        while (self.shoal.status(machine) or {"protocol": {"assignments": 0}})["protocol"]["assignments"] < count:
            if time.monotonic() > until:
                raise SystemExit(f"{machine.name} did not adopt its pods")
            self.pass_time(0.2)

    # ---- clients

    def write(self, bodies):
        """Sends each (path, body), pipelined and spread over the machines. Returns the number accepted and the
        duration."""
        since = time.monotonic()
        writers = [_Writer(self, machine) for machine in self.measured]
        for number, body in enumerate(bodies):
            writers[number % len(writers)].queue.append(body)
        for writer in writers:
            writer.advance()
        self.wait(lambda: not any(writer.queue or writer.under_way for writer in writers), 300)
        for writer in writers:
            writer.close()
        return sum(writer.good for writer in writers), time.monotonic() - since

    def write_for(self, seconds, rate, name):
        """Sends `rate` writes per second, each to a random running agent."""
        writers = [_Writer(self, machine) for machine in self.measured]
        begin, sent = time.monotonic(), 0
        while time.monotonic() < begin + seconds:
            due = begin + sent / rate
            if time.monotonic() < due:
                self.pump(due - time.monotonic())
                continue
            writer = self.random.choice(writers)
            writer.queue.append(namespace(f"{name}-{sent}"))
            writer.advance()
            sent += 1
        for writer in writers:
            writer.close()
        return sent, sum(writer.good for writer in writers)


class _Writer:
    UNDER_WAY_MAX = 8

    def __init__(self, cluster, machine):
        self.queue, self.under_way, self.good, self.rest = [], 0, 0, b""
        self.connection = agents.Connection(cluster, cluster.shoal.connect(machine), self.take)

    def take(self, data):
        data = self.rest + data
        self.rest = data[-12:]
        answers = data.count(b"HTTP/1.1 ") - self.rest.count(b"HTTP/1.1 ")
        self.good += data.count(b"HTTP/1.1 201") - self.rest.count(b"HTTP/1.1 201")
        self.under_way -= answers
        self.advance()

    def advance(self):
        while self.queue and self.under_way < self.UNDER_WAY_MAX:
            path, body = self.queue.pop(0)
            self.under_way += 1
            self.connection.send(b"POST %s HTTP/1.1\r\nHost: shoal\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n"
                                 % (path.encode(), len(body)) + body)

    def close(self):
        self.connection.close()


def namespace(name):
    """Returns a request that creates a Namespace of about 400 bytes."""
    return "/api/v1/namespaces", json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": {
        "name": name, "labels": {"team": name},
        "annotations": {"note": "".join(random.choices("abcdefghijklmnopqrstuvwxyz", k=250))}}}).encode()


def deployment(number, replicas):
    """Returns a request that creates a Deployment of about 600 bytes. Only load nodes can own its pods."""
    name = f"web-{number}"
    return "/apis/apps/v1/namespaces/default/deployments", json.dumps({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "labels": {"app": name}},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": {
            "metadata": {"labels": {"app": name}}, "spec": {"nodeSelector": {"load": "none"}, "containers": [{
                "name": "web", "image": f"registry.example.com/web:1.{number % 50}",
                "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}}}]}}}}).encode()


class Table:
    def __init__(self):
        self.rows = []

    def add(self, text, shown, target=""):
        self.rows.append((text, shown, target))
        say(f"      {text}: {shown}")

    def show(self, heading):
        print(f"\n{heading:62} {'measured':>34}   target")
        for text, shown, target in self.rows:
            print(f"{text:62} {shown:>34}   {target}")
        sys.stdout.flush()


def fill(cluster, table):
    # Write in batches. A Deployment is expensive while its pods are pending, until a load node adopts them.
    since, taken, assigned = time.monotonic(), 0, 0
    for loader in cluster.loaders:
        taken += cluster.write([deployment(number, REPLICAS) for number in loader.deployments])[0]
        assigned += len(loader.deployments) * REPLICAS
        cluster.await_assignments(loader, assigned)
        say(f"      {time.monotonic() - since:.0f} s: {assigned} assignments on {loader.name}")
    table.add("Deployments written: accepted", f"{taken}")
