"""Checks that a cluster of mixed versions stores nothing that its older agents do not know.

    gates.py OLD_NODE NEW_NODE OLD_BINARY NEW_BINARY

The script compares the OpenAPI documents of the two agents. It then writes an object for each kind, field and enumeration
value that only the newer one has, and expects a feature gate to reject it (docs/development/extending.md).

Those documents omit most of what Shoal writes by itself. The script therefore also searches the state files for names of
fields and kinds that occur in the new binary, but not in the old one. That finds only what the test has made the agents
write, and misses a name that the old binary uses for something else.
"""
import json
import os
import pathlib
import re
import sys

import objects
from cluster import Agent

GATE_MESSAGE = "finish the upgrade first"
STORED_NAME = re.compile(rb'"([A-Za-z][\w./-]{1,80})":|([a-z]{1,40}\.shoal\.dev)/')


def read_schema(agent):
    """Maps the name of everything that a user can write to a function that returns an object with it."""
    def get(path):
        return json.loads(agent.call("GET", path)[1])

    found = {}
    for kind in objects.read_kinds(get):
        found[kind.name] = kind, lambda kind=kind: objects.sample(kind)
        for site in objects.sites_of(kind):
            name = ".".join([kind.name, *(step[0] for step in site.route)])
            field = site.route[-1][1]
            found[name] = kind, lambda site=site: objects.with_size(site, 1, 0)
            for value in objects.item_of(field).get("enum", []):
                chosen = [value] if "items" in field else value
                found[f"{name}={value}"] = kind, lambda site=site, chosen=chosen: objects.with_value(site, chosen)
    return found


def ungated_writes(old_name, new_name):
    new = Agent(new_name)
    known, current = read_schema(Agent(old_name)), read_schema(new)
    assert "Deployment.spec.strategy.type=Recreate" in known, "the OpenAPI document has another form than expected"
    additions = sorted(current.keys() - known.keys())
    failures = []
    for name in additions:
        kind, build = current[name]
        document = build()
        status, text = new.call("POST", kind.url, document)
        if status < 300:
            failures.append(f"{name} was stored while an older agent runs; add a feature gate")
            new.call("DELETE", f"{kind.url}/{document['metadata']['name']}")
        elif GATE_MESSAGE not in text:
            failures.append(f"{name} did not reach a feature gate; add a valid value to boundary/objects.py: {text[:300]}")
    print(f"{len(additions)} of {len(current)} kinds, fields and values are new")
    return failures


def contains_name(binary, name):
    # The linker stores a string as the end of a longer one, so only the end of a name has a boundary.
    return re.search(re.escape(name) + rb"(?![A-Za-z0-9])", binary) is not None


def ungated_records(old_binary, new_binary):
    old, new = pathlib.Path(old_binary).read_bytes(), pathlib.Path(new_binary).read_bytes()
    names = set()
    for path in pathlib.Path(os.environ["MACHINES_DIR"]).glob("machines/*/disk/var-lib-shoal/state.mdb"):
        names.update(field or kind for field, kind in STORED_NAME.findall(path.read_bytes()))
    assert b"matchLabels" in names and any(name.endswith(b".shoal.dev") for name in names), "the state files have another form than expected"
    print(f"the state files contain {len(names)} names")
    return [f"an agent has stored {name.decode()} while an older agent runs; check core_all_support before writing it"
            for name in sorted(names) if not contains_name(old, name) and contains_name(new, name)]


def main(old_name, new_name, old_binary, new_binary):
    return "\n".join(ungated_records(old_binary, new_binary) + ungated_writes(old_name, new_name)) or 0


sys.exit(main(*sys.argv[1:]))
