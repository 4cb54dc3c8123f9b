"""Watches every kind on one agent for as long as a test cluster is shared, and prints each event that was lost.

    watches.py RUN_DIRECTORY MACHINE

Once a second, it compares the kinds that have had events with a list, because a case deletes its objects before it ends.
When the file RUN_DIRECTORY/watches.due appears, it compares all kinds until they agree, and then removes that file.
A watch that ends, as when the agent restarts, is opened again. The process exits when the cluster's baseline is removed.
"""
import contextlib
import json
import os
import re
import select
import socket
import sys
import time

# An event is lost if the agent has served this many lists, over this long, and neither side has changed. The agent itself
# compares some fields only at 128 objects per second, so a large kind gets more time.
LOST_LISTS = 4
LOST_S = 3
OBJECTS_PER_S = 50
# A watch of these polls the other nodes, which would add traffic to every case.
POLLED = {"events", "leases"}
COUNTDOWN = re.compile(r"\d+ s\b")


def request(directory, path):
    with open(directory + "/pid") as file:
        address = f"/proc/{file.read().strip()}/root/run/shoal/shoal.sock"
    with contextlib.ExitStack() as cleanup:
        stream = cleanup.enter_context(socket.socket(socket.AF_UNIX))
        stream.settimeout(5)
        stream.connect(address)
        stream.sendall(f"GET {path} HTTP/1.0\r\nHost: shoal\r\n\r\n".encode())
        cleanup.pop_all()
    return stream


def get(directory, path):
    with request(directory, path) as stream, stream.makefile("rb") as file:
        head, _, body = file.read().partition(b"\r\n\r\n")
    if b" 200 " not in head[:13]:
        raise OSError(f"GET {path}: {head[:13]}")
    return json.loads(body)


def name_of(item):
    return f"{item['metadata'].get('namespace', '')}/{item['metadata']['name']}"


def text_of(item):
    """Leaves out what a watch does not promise (docs/reference/consistency.md), and the type, which a list's items lack."""
    del item["metadata"]["resourceVersion"]
    status = item.get("status", {})
    if status.get("shoal", {}).pop("forMs", None) is not None:
        for condition in status["conditions"]:
            condition.pop("lastHeartbeatTime", None)
            condition.pop("lastTransitionTime", None)
    fields = {name: value for name, value in item.items() if name not in ("apiVersion", "kind")}
    return COUNTDOWN.sub("N s", json.dumps(fields, sort_keys=True))


class Watch:
    def __init__(self, directory, path):
        self.directory, self.path, self.stream = directory, path, None
        self.close()

    def close(self):
        if self.stream:
            self.stream.close()
        self.stream, self.pending, self.objects, self.is_active = None, b"", {}, False
        self.differences = {}  # By name: both texts, the time since which they have been so, and the number of lists.

    def read(self):
        while self.stream and select.select([self.stream], [], [], 0)[0]:
            data = self.stream.recv(1 << 20)
            *lines, self.pending = (self.pending + data).split(b"\n")
            for event in (json.loads(line) for line in lines if line.startswith(b"{")):
                if event.get("type") not in ("ADDED", "MODIFIED", "DELETED"):
                    raise OSError("the watch has failed")
                self.objects[name_of(event["object"])] = text_of(event["object"])
                if event["type"] == "DELETED":
                    del self.objects[name_of(event["object"])]
                self.is_active = True
            if not data:
                raise OSError("the watch has ended")

    def compare(self):
        listed = {name_of(item): text_of(item) for item in get(self.directory, self.path)["items"]}
        self.read()
        before, self.differences, now = self.differences, {}, time.monotonic()
        for name in listed.keys() | self.objects.keys():
            texts = self.objects.get(name), listed.get(name)
            if texts[0] == texts[1]:
                continue
            _, since, count = before[name] if before.get(name, [None])[0] == texts else (texts, now, 0)
            self.differences[name] = texts, since, count + 1
            if count >= LOST_LISTS and now > since + LOST_S + len(listed) / OBJECTS_PER_S:
                print(f"{self.path} {name}\n  watched: {texts[0]}\n  listed:  {texts[1]}", flush=True)
                raise OSError("an event was lost")

    def step(self, compares):
        try:
            self.stream = self.stream or request(self.directory, self.path + "?watch=1")
            self.read()
            if compares or self.is_active or self.differences:
                self.compare()
        except (OSError, ValueError):
            self.close()


def paths_of(directory):
    groups = ["/apis/" + group["preferredVersion"]["groupVersion"] for group in get(directory, "/apis")["groups"]]
    return [f"{group}/{resource['name']}" for group in ["/api/v1", *groups] for resource in get(directory, group)["resources"]
            if "watch" in resource["verbs"] and resource["name"] not in POLLED]


def main(run_directory, machine):
    directory, due = f"{run_directory}/machines/{machine}", run_directory + "/watches.due"
    with open(run_directory + "/baseline") as baseline:
        watches, next_s = [], 0
        while os.fstat(baseline.fileno()).st_nlink > 0:
            with contextlib.suppress(OSError, ValueError):  # The first case may already have stopped the agent.
                watches = watches or [Watch(directory, path) for path in paths_of(directory)]
            is_due = bool(watches) and os.path.exists(due)
            if is_due or time.monotonic() >= next_s:
                for watch in watches:
                    watch.step(is_due)
                    watch.is_active &= not is_due
                next_s = time.monotonic() + 1
            if is_due and all(watch.stream and not watch.differences for watch in watches):
                os.remove(due)
            time.sleep(0.1)


main(*sys.argv[1:])
