"""Checks that a cluster of mixed versions stores nothing that its older agents do not know.

    gates.py OLD_NODE NEW_NODE

The script compares the OpenAPI documents of the two agents. It then writes an object for each kind, field and enumeration
value that only the newer one has, and expects a feature gate to reject it (docs/development/extending.md).
"""
import json
import sys

import objects
from cluster import Agent

GATE_MESSAGE = "finish the upgrade first"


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


def main(old_name, new_name):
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
    return "\n".join(failures) or 0


sys.exit(main(*sys.argv[1:]))
