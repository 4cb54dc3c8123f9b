"""scripts/bench state: ROOT RUN RUN_DIR AGENTS OBJECTS CLAIMS [FLAG...]. The machines are there: AGENTS for the agents that
are measured, one for a late comer, one for all members that claim to run pods. Prints one table."""

import json
import signal
import sys
import time

from town import NEVER, REPLICAS, Table, Town, cpu_busy, fill, fleets, load, of_all, say, seconds_of

REST_S = 20  # an agent lets go of the pages of its program every 15 s, and trims its heap every 10


def status_of(town):
    return town.shoal.status(town.measured[0])["protocol"]


def faults(town, table):
    """Writes go on all the time; nobody who claims pods is touched, so that what is measured is state, not healing."""
    count = max(1, len(town.measured) // 4)

    def measure(text, begin, end):
        victims = town.random.sample(town.measured[1:], min(count, len(town.measured) - 1))
        begin(victims)
        sent, good = town.write_for(10, 20, "fault-" + text.split()[0])
        end(victims)
        since = time.monotonic()
        equal = town.await_equal(120)
        table.add(f"{text}: hashes equal again", seconds_of(equal), "<= 5 s")
        say(f"      {good} of {sent} writes were answered meanwhile")
        town.await_members(60)
        return since

    measure(f"partition of {count} for 10 s", lambda victims: town.part(victims, "apart"),
            lambda victims: town.part(victims, "switch"))
    measure(f"stop of {count} for 10 s", lambda victims: town.signal(victims, signal.SIGSTOP),
            lambda victims: town.signal(victims, signal.SIGCONT))


def join_late(town, table):
    town.prepare([town.late], town.shoal.command())
    first = town.measured[0]
    since = town.release([town.late])
    took = NEVER
    while time.monotonic() < since + 120:
        late = town.shoal.get(town.late, "/shoal/v1/gossip")
        late = json.loads(late) if late else None
        if late and late["digest"] == (town.shoal.status(first) or {}).get("digest"):
            took = time.monotonic() - since
            break
        town.pass_time(0.02)
    table.add("a fresh agent: from its start to the digest of the others", seconds_of(took), "<= 3 s")
    table.add("  processor time that it used until then", seconds_of(fleets.cpu_s(town.late.agent_pid)))
    table.add("  its RSS", f"{town.rss_mib(town.late):.1f} MiB")


def main():
    root, run, run_dir, *counts = sys.argv[1:7]
    agents_count, objects, claims = map(int, counts)
    town = Town(root, run, run_dir, agents_count, claims, sys.argv[7:])
    table = Table()
    say(f"    load of this machine before: {load()}")
    table.add("load of this machine before", load())
    table.add("start: all see all", seconds_of(town.start_all()))
    town.pass_time(REST_S)
    idle = town.rss()
    cpu_busy()
    table.add("RSS idle: min, median, max, MiB", of_all(idle))
    table.add("  of it heap, files: median", town.rss_parts())

    since = fill(town, table, objects, claims)
    equal = town.await_equal(1200, lambda status: status["protocol"]["assignments"] >= claims - claims % REPLICAS)
    table.add("after the first Deployment: all claimed, all hashes equal", seconds_of(time.monotonic() - since if equal != NEVER else NEVER))
    table.add("  processors busy meanwhile", f"{cpu_busy():.0f} %")
    protocol = status_of(town)
    table.add("objects, claims held by each", f"{protocol['objects']} {protocol['assignments']}")
    town.pass_time(REST_S)
    full = town.rss()
    table.add("RSS full: min, median, max, MiB", of_all(full))
    table.add("  of it heap, files: median", town.rss_parts())
    table.add("  more than idle", of_all([after - before for after, before in zip(full, idle)]), "<= 25 MiB")
    join_late(town, table)
    faults(town, table)
    full = town.rss()
    table.add("RSS after that: min, median, max, MiB", of_all(full))
    table.add("load of this machine after", load())
    town.stop_all()
    table.show(f"N = {agents_count}, {len(town.loaders)} members with pods, {objects} objects, {claims} claims")
    return 0


sys.exit(main())
