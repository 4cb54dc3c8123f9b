"""Records the observable state of a test cluster, and verifies that a case has restored it.

    state.py record RUN_DIRECTORY SHOAL    waits until the cluster is healthy, then prints its state
    state.py verify RUN_DIRECTORY SHOAL    waits until the state equals the one on standard input

The state is a JSON object with lists of facts. Both commands exit with status 1 after TIMEOUT_S and say what differs.
Tombstones, logs of deleted pods and volumes in the trash are not part of the state: they expire on their own, and a
case cannot remove them. The runner deletes the Events.
"""
import contextlib
import glob
import json
import os
import re
import socket
import subprocess
import sys
import time
from collections import Counter
from functools import partial

# A deleted pod may use its default grace period of 30 s, and only then is its volume removed.
TIMEOUT_S = float(os.environ.get("SHOAL_RESTORE_TIMEOUT", 60))
UNHEALTHY = "unhealthy: "
DIRECTORIES = ["/etc", "/etc/shoal", "/run", "/tmp", "/var/lib", "/var/lib/shoal/volumes"]
# What the test scripts leave on purpose, and the directories of the agent's sockets.
IGNORED_FILES = re.compile(r"/run/(.*\.pid|mount|shoal)|/var/lib/kubelet|/tmp/kube")
# An agent creates these links, routes, tables and its DNS listener on demand, and keeps them.
IGNORED_NETWORK = re.compile(r"shoal0( |$|-services|-forwarding)|proto 83 |^port 553$")


def run(*command, stdin=""):
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env={"PATH": os.environ["PATH"]}).stdout  # Without a locale, programs start faster.


def read(path):
    with open(path, errors="replace") as file:
        return file.read()


class Machine:
    def __init__(self, directory, program):
        self.name = os.path.basename(directory)
        self.pid = read(directory + "/pid").strip() or "powered-off"
        self.root = f"/proc/{self.pid}/root"
        self.socket = self.root + "/run/shoal/shoal.sock"
        self.program = program

    def shoal(self, *arguments):
        return run(self.program, "--server", "unix:" + self.socket, *arguments)

    def shoal_json(self, *arguments):
        output = self.shoal(*arguments, "-o", "json")
        if not output.startswith("{"):
            raise OSError(f"shoal {' '.join(arguments)}: {output.strip()}")
        return json.loads(output)

    def get(self, path):
        with socket.socket(socket.AF_UNIX) as stream:
            stream.settimeout(10)
            stream.connect(self.socket)
            stream.sendall(f"GET {path} HTTP/1.0\r\nHost: shoal\r\n\r\n".encode())
            head, _, body = stream.makefile("rb").read().partition(b"\r\n\r\n")
        if b" 200 " not in head[:13]:
            raise OSError(f"GET {path}: {body.decode()}")
        return json.loads(body)


def object_facts(machine):
    """Yields the objects of every kind that API discovery lists."""
    groups = ["/apis/" + group["preferredVersion"]["groupVersion"] for group in machine.get("/apis")["groups"]]
    for group in ["/api/v1", *groups]:
        for resource in machine.get(group)["resources"]:
            if "list" not in resource["verbs"] or resource["name"] == "events" or "metrics" in group:
                continue
            for item in machine.get(f"{group}/{resource['name']}")["items"]:
                metadata = item["metadata"]
                name = "/".join(filter(None, [metadata.get("namespace"), metadata["name"]]))
                for lasting in "shoal.dev/used-by", "shoal.dev/host-ports":  # They stay as long as their namespace.
                    metadata.get("annotations", {}).pop(lasting, None)
                details = [item.get("spec")] if resource["kind"] == "Node" else []
                details += [metadata.get("labels"), metadata.get("annotations")]
                yield " ".join([resource["kind"], name, *(json.dumps(each, sort_keys=True) for each in details if each)])


def cluster_facts(machine):
    """Yields the replicated state that is not an API object, and the problems of all nodes."""
    yield from (f"key {key['id']} {key['state']}" for key in machine.shoal_json("key", "list")["keys"])
    yield from (f"credential {item['name']}" for item in machine.shoal_json("access", "list")["items"])
    leases = machine.get("/apis/coordination.k8s.io/v1/leases")["items"]
    yield from (f"lease {item['metadata']['name']}" for item in leases)
    yield from (f"orphaned volume {json.dumps(item)}" for item in machine.shoal_json("volume", "list", "-A")["orphans"])
    yield from ("bans: " + line for line in machine.shoal("node", "ban").splitlines())
    status = machine.shoal_json("status")
    for problem in status["problems"] + status["warnings"] + status["quarantines"]:
        yield UNHEALTHY + json.dumps(problem)


def image_facts(machine):
    return [image["references"] or image["id"] for image in machine.shoal_json("image", "list")["items"]]


def process_facts(machine):
    for directory in glob.glob(machine.root + "/proc/[0-9]*"):
        with contextlib.suppress(OSError):  # The process may exit at any time.
            command = read(directory + "/cmdline").replace("\0", " ").strip()
            # An agent starts and stops its helpers on demand. What a case starts has its parent outside the machine.
            is_helper = command.startswith("shoal ") and "\nPPid:\t0\n" not in read(directory + "/status")
            if command and not is_helper:
                yield command


def file_facts(machine, has_agent):
    for directory in DIRECTORIES + ([] if has_agent else ["/var/lib/shoal"]):
        for path in glob.glob(f"{machine.root}{directory}/*"):
            if not IGNORED_FILES.fullmatch(path := path.removeprefix(machine.root)):
                yield f"file {path}"
    for line in read(f"/proc/{machine.pid}/mountinfo").splitlines():
        if (point := line.split()[4]) != "/run/shoal/secrets":  # An agent mounts this for its first pod and keeps it.
            yield f"mount {point} {line.partition(' - ')[2].split()[0]}"


def network_facts(machine):
    enter = ["nsenter", "-t", machine.pid, "-n"]
    commands = "link\naddress\nroute\nneighbour show nud permanent\n"
    lines = run(*enter, "ip", "-4", "-brief", "-batch", "-", stdin=commands).splitlines()
    lines += run(*enter, "nft", "list", "tables").splitlines()
    listeners = run(*enter, "ss", "--no-header", "--tcp", "--listening", "--numeric").splitlines()
    lines += ["port " + listener.split()[3].rpartition(":")[2] for listener in listeners]
    for line in lines:
        line = " ".join(re.sub(r"@if\d+", "", line).split())
        if not IGNORED_NETWORK.search(line):
            yield line


def switch_facts(run_directory):
    """Yields the bridge and state of each machine's port, which reveals partitions and links that are down."""
    pid = read(run_directory + "/switch.pid").strip()
    for link in json.loads(run("nsenter", "-t", pid, "-n", "ip", "-json", "link", "show", "type", "veth")):
        yield f"{link['ifname']} on bridge {link.get('master')} is {link['operstate']}"


def convergence_facts(agents):
    statuses = [agent.shoal_json("gossip", "status") for agent in agents]
    if len({(status["digest"], status["view"]) for status in statuses}) != 1:
        yield UNHEALTHY + "the nodes have not converged"
    for agent, status in zip(agents, statuses):
        yield from (f"{agent.name} sees {each['name']} {each['id']} {each['address']} {each['state']}" for each in status["members"])


def probes(run_directory, program):
    """Returns the functions that yield facts, by name."""
    machines = [Machine(directory, program) for directory in sorted(glob.glob(run_directory + "/machines/*"))]
    agents = machines[:-1]  # The last machine is the spare one.
    table = {"switch": partial(switch_facts, run_directory)}
    for machine in machines:
        table[machine.name + " process"] = partial(process_facts, machine)
        table[machine.name + " filesystem"] = partial(file_facts, machine, machine in agents)
        table[machine.name + " network"] = partial(network_facts, machine)
    for agent in agents:
        table[agent.name + " image"] = partial(image_facts, agent)
    table["membership"] = partial(convergence_facts, agents)
    table["object"] = partial(object_facts, agents[0])
    table["cluster"] = partial(cluster_facts, agents[0])
    return table


def observe(probe):
    try:
        return sorted(probe())
    except (OSError, ValueError) as error:
        return [f"{UNHEALTHY}{error}"]


def differences(name, before, after):
    """Without a baseline, only the unhealthy facts count as differences."""
    if before is None:
        return [f"  {name}: {fact}" for fact in after if fact.startswith(UNHEALTHY)]
    added, removed = Counter(after) - Counter(before), Counter(before) - Counter(after)
    return [f"  left behind: {name}: {fact}" for fact in added] + [f"  missing: {name}: {fact}" for fact in removed]


def main(command, run_directory, program):
    baseline = json.load(sys.stdin) if command == "verify" else {}
    pending, state = probes(run_directory, program), {}
    deadline, pause_s = time.monotonic() + TIMEOUT_S, 0.1
    while pending:
        wrong = []
        for name in list(pending):  # Only the probes that found a difference run again.
            state[name] = observe(pending[name])
            found = differences(name, baseline.get(name), state[name])
            wrong += found
            if not found:
                del pending[name]
        if wrong and time.monotonic() > deadline:
            headline = "the case did not restore the cluster" if baseline else "the new cluster is not healthy"
            sys.exit("\n".join([f"FAILED: {headline}:", *wrong]))
        if wrong:
            time.sleep(pause_s)
            pause_s = min(2 * pause_s, 1)
    if not baseline:
        json.dump(state, sys.stdout, indent=1)


main(*sys.argv[1:])
