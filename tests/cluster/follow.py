#!/usr/bin/env python3
"""follow.py SOCKET...: one client writes ConfigMaps through each agent in turn, while another client watches them.

The watcher starts at the first agent and fails over to the next. No event may be lost or arrive out of order.
"""

import json
import socket
import sys
import threading
import time

PATH = "/api/v1/namespaces/default/configmaps"
KEYS = [f"follow-{number}" for number in range(6)]
WRITES_BEFORE, WRITES_AFTER, WRITES_MAX = 150, 150, 5000


class Gone(Exception):
    """The agent no longer responds."""


def request(path, method, url, document=None):
    """Sends a request and returns the stream from which to read the response."""
    stream = socket.socket(socket.AF_UNIX)
    stream.settimeout(10)
    body = json.dumps(document).encode() if document else b""
    try:
        stream.connect(path)
        stream.sendall(f"{method} {url} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
        return stream.makefile("rb")
    except OSError as error:
        raise Gone from error


def lines(answer):
    """Yields the status code, and then the lines of the body."""
    try:
        status = answer.readline()
        if not status:
            raise Gone
        yield int(status.split()[1])
        chunked = False
        while (line := answer.readline()) not in (b"\r\n", b""):
            chunked = chunked or line.lower().startswith(b"transfer-encoding: chunked")
        if not chunked:
            yield answer.read()
            return
        rest = b""
        while size := int(answer.readline().strip() or b"0", 16):
            rest += answer.read(size)
            answer.readline()
            *whole, rest = rest.split(b"\n")
            yield from whole
    except OSError as error:
        raise Gone from error


def ask(path, method, url, document=None):
    answer = lines(request(path, method, url, document))
    return next(answer), json.loads(b"".join(answer) or b"{}")


class Writer(threading.Thread):
    def __init__(self, agents, follower):
        super().__init__()
        self.agents, self.follower, self.refused = agents, follower, []

    def write(self, number):
        key = KEYS[number % len(KEYS)]
        document = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": key}, "data": {"number": str(number)}}
        for step in range(len(self.agents)):
            agent = self.agents[(number + step) % len(self.agents)]
            try:
                # Update each object through the next agent immediately after writing it.
                code, current = ask(agent, "GET", f"{PATH}/{key}")
                if code == 404:
                    code, _ = ask(agent, "POST", PATH, document)
                elif number % 17 == 0:
                    code, _ = ask(agent, "DELETE", f"{PATH}/{key}")
                else:
                    document["metadata"]["resourceVersion"] = current["metadata"]["resourceVersion"]
                    code, _ = ask(agent, "PUT", f"{PATH}/{key}", document)
                if code >= 300:
                    self.refused.append((number, code))
                return
            except Gone:
                continue

    def run(self):
        """Writes for as long as it takes the caller to stop the first agent, and then some more."""
        remaining = WRITES_AFTER
        for number in range(WRITES_MAX):
            if number == WRITES_BEFORE:
                print("under way", flush=True)
            remaining -= self.follower.resumed > 0
            if remaining == 0:
                return
            self.write(number)
            time.sleep(0.01)


class Follower(threading.Thread):
    def __init__(self, agents):
        super().__init__(daemon=True)
        self.agents, self.known, self.wrong = agents, {}, []
        self.revision, self.resumed, self.expired = None, 0, 0

    def take(self, event):
        thing = event["object"]
        if event["type"] == "ERROR":
            self.expired += 1
            self.revision = None
            return
        self.revision = thing["metadata"]["resourceVersion"]
        name = thing["metadata"]["name"]
        if name not in KEYS:
            return
        number = int(thing["data"]["number"])
        before = self.known.get(name)
        if event["type"] == "DELETED":
            self.known.pop(name, None)
            return
        if before is not None and number < before:
            self.wrong.append(f"{name}: {number} came after {before}")
        self.known[name] = number

    def list(self, agent):
        _, answer = ask(agent, "GET", PATH)
        self.known = {item["metadata"]["name"]: int(item["data"]["number"]) for item in answer["items"] if item["metadata"]["name"] in KEYS}
        self.revision = answer["metadata"]["resourceVersion"]

    def run(self):
        while True:
            try:
                agent = self.agents[0]
                if self.revision is None:
                    self.list(agent)
                else:
                    self.resumed += 1
                events = lines(request(agent, "GET", f"{PATH}?watch=1&resourceVersion={self.revision}"))
                next(events)
                for line in events:
                    self.take(json.loads(line))
            except Gone:
                self.agents = self.agents[1:] + self.agents[:1]
                time.sleep(0.05)


def stored(agent):
    """The last writes went through other agents, and may not have reached this one yet."""
    _, answer = ask(agent, "GET", PATH)
    return {item["metadata"]["name"]: int(item["data"]["number"]) for item in answer["items"] if item["metadata"]["name"] in KEYS}


def main():
    agents = sys.argv[1:]
    follower = Follower(agents)
    writer = Writer(agents, follower)
    follower.start()
    writer.start()
    writer.join()
    until = time.monotonic() + 5
    while follower.known != (there := stored(agents[-1])) and time.monotonic() < until:
        time.sleep(0.05)
    print(f"resumed {follower.resumed}, expired {follower.expired}, refused writes {writer.refused}, wrong {follower.wrong}")
    if follower.known != there:
        print(f"the watch has {follower.known}, there is {there}")
    sys.exit(follower.known != there or bool(follower.wrong) or bool(writer.refused) or follower.resumed == 0)


main()
