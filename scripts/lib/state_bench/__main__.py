"""Implements scripts/bench state. Arguments: ROOT RUN RUN_DIR AGENTS OBJECTS ASSIGNMENTS [FLAG...]

The machines already exist: AGENTS for the measured agents, one for an agent that joins late, and one for all the load
nodes. Prints one table."""

import json
import signal
import sys
import time

from cluster import NEVER, REPLICAS, Table, Cluster, cpu_busy, fill, fleets, load, of_all, say, seconds_of

REST_S = 20  # An agent releases its code pages every 15 s, and trims its heap every 10 s.


def status_of(cluster):
    return cluster.shoal.status(cluster.measured[0])["protocol"]


def faults(cluster, table):
    """Injects faults while writes continue. Load nodes are spared, so this measures replication and not failover."""
    count = max(1, len(cluster.measured) // 4)

    def measure(text, begin, end):
        victims = cluster.random.sample(cluster.measured[1:], min(count, len(cluster.measured) - 1))
        begin(victims)
        sent, good = cluster.write_for(10, 20, "fault-" + text.split()[0])
        end(victims)
        since = time.monotonic()
        equal = cluster.await_equal(120)
        table.add(f"{text}: hashes equal again", seconds_of(equal), "<= 5 s")
        say(f"      {good} of {sent} writes succeeded during the fault")
        cluster.await_members(60)
        return since

    measure(f"partition of {count} for 10 s", lambda victims: cluster.part(victims, "apart"),
            lambda victims: cluster.part(victims, "switch"))
    measure(f"stop of {count} for 10 s", lambda victims: cluster.signal(victims, signal.SIGSTOP),
            lambda victims: cluster.signal(victims, signal.SIGCONT))


def join_late(cluster, table):
    cluster.prepare([cluster.late], cluster.shoal.command())
    first = cluster.measured[0]
    since = cluster.release([cluster.late])
    took = NEVER
    while time.monotonic() < since + 120:
        late = cluster.shoal.get(cluster.late, "/shoal/v1/gossip")
        late = json.loads(late) if late else None
        if late and late["digest"] == (cluster.shoal.status(first) or {}).get("digest"):
            took = time.monotonic() - since
            break
        cluster.pass_time(0.02)
    table.add("new agent: time from start until in sync", seconds_of(took), "<= 3 s")
    table.add("  CPU time used", seconds_of(fleets.cpu_s(cluster.late.agent_pid)))
    table.add("  its RSS", f"{cluster.rss_mib(cluster.late):.1f} MiB")


def main():
    root, run, run_dir, *counts = sys.argv[1:7]
    agents_count, objects, assignments = map(int, counts)
    cluster = Cluster(root, run, run_dir, agents_count, assignments, sys.argv[7:])
    table = Table()
    say(f"    host load average before: {load()}")
    table.add("host load average before", load())
    table.add("start: membership converged", seconds_of(cluster.start_all()))
    cluster.pass_time(REST_S)
    idle = cluster.rss()
    cpu_busy()
    table.add("RSS idle: min, median, max, MiB", of_all(idle))
    table.add("  heap, mapped files: median", cluster.rss_parts())

    since = fill(cluster, table, objects, assignments)
    equal = cluster.await_equal(1200, lambda status: status["protocol"]["assignments"] >= assignments - assignments % REPLICAS)
    table.add("after the first Deployment: all assigned, all hashes equal", seconds_of(time.monotonic() - since if equal != NEVER else NEVER))
    table.add("  host CPU usage", f"{cpu_busy():.0f} %")
    protocol = status_of(cluster)
    table.add("objects, assignments per node", f"{protocol['objects']} {protocol['assignments']}")
    cluster.pass_time(REST_S)
    full = cluster.rss()
    table.add("RSS full: min, median, max, MiB", of_all(full))
    table.add("  heap, mapped files: median", cluster.rss_parts())
    table.add("  increase over idle", of_all([after - before for after, before in zip(full, idle)]), "<= 25 MiB")
    join_late(cluster, table)
    faults(cluster, table)
    full = cluster.rss()
    table.add("RSS after that: min, median, max, MiB", of_all(full))
    table.add("host load average after", load())
    cluster.stop_all()
    table.show(f"N = {agents_count}, {len(cluster.loaders)} load nodes, {objects} objects, {assignments} assignments")
    return 0


sys.exit(main())
