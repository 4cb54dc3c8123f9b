"""Records what clients see during faults, and checks it (docs/reference/consistency.md).

    histories.py run NAMESPACE local|majority MINORITY_FILE SOCKET...
    histories.py leave NAMESPACE SECONDS ISOLATED_SOCKET OTHER_SOCKET

`run` has these clients until it gets SIGTERM, which must come after the faults have ended:

- One per socket appends unique tokens to shared ConfigMaps by compare-and-swap.
- One per socket races the others to create each name.
- Informers list in pages, watch, and move to a random socket for each request.

MINORITY_FILE has a line "SOCKET BEGIN END", in seconds since the epoch, for each time that a node was cut off from the
majority. Without ack=majority, the writes that it acknowledged then may be lost, unless there are only two nodes.
All others must be in the final state.

`leave` watches an isolated node for SECONDS, and then resumes on a node of the other side.

Both print a summary as JSON. Its `violations` must be empty.
"""
import collections
import http.client
import json
import random
import signal
import sys
import threading
import time
import urllib.parse

from counter import Agent

LOGS = ["log-0", "log-1", "log-2"]
RACE_S = 0.5  # The interval between the names that the clients race for.
PAUSE_S = 0.1
SETTLE_S = 60
FAILURES = (OSError, http.client.HTTPException, ValueError)

# `status` is None if the request got no response.
Write = collections.namedtuple("Write", "socket name token began ended status")


def call(socket, method, url, body=None):
    agent = Agent(socket)
    try:
        return agent.call(method, url, body)
    except FAILURES:
        return None, None
    finally:
        agent.close()


def config_map(name, tokens):
    return {"metadata": {"name": name}, "data": {"tokens": tokens}}


def tokens_of(item):
    return item.get("data", {}).get("tokens", "").split()


def without_version(item):
    """An event can have a higher version than a list, and only an event names its kind."""
    return item["metadata"]["uid"], item.get("data")


class History:
    def __init__(self, namespace, sockets, ack="local"):
        self.url, self.sockets = f"/api/v1/namespaces/{namespace}/configmaps", sockets
        self.query = "?ack=majority&ackTimeout=2" if ack == "majority" else ""
        self.writes, self.violations, self.contents = [], [], {}
        self.stopping = threading.Event()

    @staticmethod
    def call_or_fail(socket, method, url, body=None):
        status, response = call(socket, method, url, body)
        assert status in (200, 201), (method, url, status, response)
        return response

    def write(self, socket, method, url, item, token):
        began = time.time()
        status, _ = call(socket, method, url + self.query, item)
        self.writes.append(Write(socket, item["metadata"]["name"], token, began, time.time(), status))

    def note_content(self, item):
        metadata = item["metadata"]
        content = {key: value for key, value in item.items() if key not in ("kind", "apiVersion")}
        if self.contents.setdefault((metadata["uid"], metadata["resourceVersion"]), content) != content:
            self.violations.append(f"two contents: {metadata['name']} at {metadata['resourceVersion']}")

    def state(self, socket):
        status, response = call(socket, "GET", self.url)
        return {item["metadata"]["name"]: item for item in response["items"]} if status == 200 else None


# ---- Writers


def append_tokens(history, socket):
    number = 0
    while not history.stopping.wait(random.uniform(0, 2 * PAUSE_S)):
        url = f"{history.url}/{random.choice(LOGS)}"
        status, item = call(socket, "GET", url)
        if status == 200:
            number += 1
            token = f"{history.sockets.index(socket)}.{number}"
            item["data"]["tokens"] += f" {token}"
            history.write(socket, "PUT", url, item, token)


def race_for_names(history, socket):
    token, race = str(history.sockets.index(socket)), 0
    while not history.stopping.wait(RACE_S - time.time() % RACE_S):
        race = max(race + 1, round(time.time() / RACE_S))  # After a late wakeup, a client must not race with itself.
        history.write(socket, "POST", history.url, config_map(f"race-{race}", token), token)


def create_and_delete(history):
    """Gives the informers deletions to miss."""
    while not history.stopping.wait(PAUSE_S):
        name, socket = f"brief-{random.randrange(8)}", random.choice(history.sockets)
        if random.random() < 0.5:
            call(socket, "POST", history.url, config_map(name, ""))
        else:
            call(socket, "DELETE", f"{history.url}/{name}")


# ---- Informers


class Informer:
    def __init__(self, history, name, bookmarks):
        self.history, self.name, self.bookmarks = history, name, bookmarks
        self.objects, self.version, self.socket = {}, None, None
        self.counts = collections.Counter()

    def list(self, choose_socket):
        objects, token = {}, ""
        while True:
            self.socket = choose_socket()
            status, page = call(self.socket, "GET", f"{self.history.url}?limit=40&continue={urllib.parse.quote(token)}")
            self.counts["pages" if status == 200 else "failedPages"] += 1
            if status != 200:
                return
            for item in page["items"]:
                self.history.note_content(item)
                objects[item["metadata"]["name"]] = item
            token = page["metadata"].get("continue", "")
            if not token:
                self.objects, self.version = objects, page["metadata"]["resourceVersion"]
                self.counts["lists"] += 1
                return

    def take(self, event):
        item = event["object"]
        if event["type"] == "ERROR":
            self.counts["expired"] += 1
            self.version = None
            return
        self.version = item["metadata"]["resourceVersion"]
        if event["type"] == "BOOKMARK":
            self.counts["bookmarks"] += 1
            return
        self.counts["events"] += 1
        name = item["metadata"]["name"]
        if event["type"] == "MODIFIED" and name not in self.objects:
            self.history.violations.append(f"missed: {self.name} never got the creation of {name}")
        if event["type"] == "DELETED":
            self.objects.pop(name, None)
        else:
            self.history.note_content(item)
            self.objects[name] = item

    def watch(self, socket, seconds):
        agent = Agent(socket)
        agent.timeout = seconds + 5
        url = (f"{self.history.url}?watch=true&resourceVersion={self.version}&timeoutSeconds={seconds}"
               f"&allowWatchBookmarks={str(self.bookmarks).lower()}")
        try:
            # A node trusts the version of an event that it has sent to the same user agent.
            agent.request("GET", url, headers={"User-Agent": f"{self.name}/{self.counts['lists']}"})
            response = agent.getresponse()
            for line in response if response.status == 200 else []:
                self.take(json.loads(line))
            self.counts["moves"] += socket != self.socket and response.status == 200 and self.version is not None
            self.socket = socket
        except FAILURES:
            pass
        finally:
            agent.close()

    def step(self, choose_socket, seconds):
        if self.version is None:
            self.list(choose_socket)
        else:
            self.watch(choose_socket(), seconds)

    def run(self):
        while not self.history.stopping.wait(PAUSE_S):
            self.step(lambda: random.choice(self.history.sockets), random.randint(1, 3))

    def catch_up(self, socket):
        for _ in range(5):
            self.step(lambda: socket, 1)
            state = self.history.state(socket)
            wrong = [name for name in state.keys() | self.objects.keys() if name not in state or
                     name not in self.objects or without_version(state[name]) != without_version(self.objects[name])]
            if self.version is not None and not wrong:
                return
        self.history.violations.append(f"missed: {self.name} differs from a list in {sorted(wrong)[:5]}")


# ---- Checks


def await_agreement(history):
    deadline = time.monotonic() + SETTLE_S
    while True:
        states = [history.state(socket) for socket in history.sockets]
        versions = [state and {name: item["metadata"]["resourceVersion"] for name, item in state.items()} for state in states]
        if versions[0] is not None and all(other == versions[0] for other in versions):
            return states[0]
        assert time.monotonic() < deadline, "the nodes do not agree"
        time.sleep(0.5)


def check_writes(history, state, periods, may_lose):
    def overlaps(write, is_cut_off):
        return any((socket == write.socket) == is_cut_off and write.began <= end and begin <= write.ended
                   for socket, begin, end in periods)

    counts = collections.Counter()
    for write in history.writes:
        what = "updates" if write.name in LOGS else "creations"
        is_kept = write.token in tokens_of(state.get(write.name, {}))
        if write.status in (200, 201):
            in_minority = overlaps(write, True)
            counts[what] += 1
            counts["whileOthersWereCutOff"] += not in_minority and overlaps(write, False)
            if not is_kept and in_minority and may_lose:
                counts["lostInMinority"] += 1
            elif not is_kept:
                counts[f"{what}Lost"] += 1
                history.violations.append(f"lost: {write.token} in {write.name}, acknowledged at {write.ended:.2f}")
        elif write.status == 409 and is_kept:
            history.violations.append(f"kept: {write.token} in {write.name}, rejected at {write.ended:.2f}")
        elif write.status != 409:
            counts[f"status{write.status}"] += 1
    return counts


def start(history, target, *arguments):
    def run_or_report():
        try:
            target(*arguments)
        except Exception as error:
            history.violations.append(f"crashed: {target.__name__}: {error!r}")
            raise

    thread = threading.Thread(target=run_or_report, daemon=True)
    thread.start()
    return thread


def run(namespace, ack, minority_file, *sockets):
    history = History(namespace, sockets, ack)
    signal.signal(signal.SIGTERM, lambda *_: history.stopping.set())
    for name in LOGS:
        history.call_or_fail(sockets[0], "POST", history.url + history.query, config_map(name, "first"))
    informers = [Informer(history, f"informer-{number}", number > 0) for number in range(3)]
    threads = [start(history, client, history, socket) for socket in sockets for client in (append_tokens, race_for_names)]
    threads += [start(history, create_and_delete, history)] + [start(history, informer.run) for informer in informers]
    for thread in threads:
        thread.join()
    state = await_agreement(history)
    with open(minority_file) as lines:
        periods = [(socket, float(begin), float(end)) for socket, begin, end in map(str.split, lines)]
    counts = check_writes(history, state, periods, ack != "majority" and len(sockets) > 2)
    for informer in informers:
        informer.catch_up(random.choice(sockets))
        counts.update(informer.counts)
    return history, counts


def leave(namespace, seconds, isolated, other):
    """Both sides must have the ConfigMap `deleted`."""
    history = History(namespace, [other])
    informer = Informer(history, "informer", True)
    informer.list(lambda: isolated)
    assert "deleted" in informer.objects
    history.call_or_fail(other, "DELETE", f"{history.url}/deleted")
    history.call_or_fail(other, "POST", history.url, config_map("created", ""))
    informer.watch(isolated, int(seconds))
    if informer.counts["bookmarks"] > 0:
        history.violations.append("bookmark: the isolated node claims that its client is up to date")
    informer.catch_up(other)
    return history, informer.counts


def main(command, *arguments):
    history, counts = {"run": run, "leave": leave}[command](*arguments)
    violations = history.violations
    kinds = collections.Counter(text.split(":")[0] for text in violations)
    examples = [[text for text in violations if text.startswith(kind)][:5] for kind in kinds]
    print(json.dumps({**counts, "violations": kinds, "examples": sum(examples, [])}))


if __name__ == "__main__":
    main(*sys.argv[1:])
