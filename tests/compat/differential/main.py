"""Runs every scenario against Shoal and Kubernetes, and checks the differences against the known ones."""
import argparse
import collections
import concurrent.futures
import pathlib
import re
import sys

import yaml

import admission
import api_services
import compare
import conversion
import definitions
import discovery
import expressions
import known
import openapi
import patches
import protobuf
import subresources
import watches
from client import Client
from recordings import Recordings
from scenario import Scenario

HERE = pathlib.Path(__file__).parent
# Most of a scenario's time is spent waiting for controllers.
THREADS = 8
# The exit status if a recording is missing and no reference server was given.
NEEDS_REFERENCE = 3
SPECIAL_SCENARIOS = {definitions.RESOURCE: definitions.DefinitionScenario, api_services.RESOURCE: api_services.ApiServiceScenario}
# The scenarios for what client libraries other than client-go rely on.
DIALECTS = {module.NAME: module for module in (openapi, patches, watches)}
# The scenarios of the extension mechanisms, by a pattern for their names. Each area has a figure of its own.
AREAS = {"custom resources": r"customresourcedefinitions\..*|.*\.example\.com", "conversion": "conversion",
         "webhooks": r"admission|\w+webhookconfigurations\..*", "policies": r"cel-policies|validatingadmissionpolic.*",
         "aggregation": r"apiservices\..*", "CEL rules": "cel-rules|cel-expressions",
         "Gateway API": r".*\.gateway\.networking\.k8s\.io"}


def read_samples():
    samples = {}
    for path in sorted((HERE / "samples").glob("*.yaml")):
        samples.update(yaml.safe_load(path.read_text(encoding="utf-8")))
    return samples


def uncovered(resources, samples):
    """Yields a message for each resource and subresource that Shoal serves and the test does not know."""
    for name, resource in resources.items():
        if name not in samples:
            yield f"{name} has no sample in tests/compat/differential/samples"
        for part in resource.subresources.keys() - subresources.SCENARIOS.keys():
            yield f"{name}/{part} has no scenario in tests/compat/differential/subresources.py"


def record(server, peer, schema, resources, samples, names):
    """Returns the responses of the server by name and step."""
    def run(name):
        if name == "discovery":
            return discovery.transcript(Client(*server))
        if name == admission.NAME:
            return admission.AdmissionScenario(Client(*server), peer).run()
        if name in expressions.SCENARIOS:
            return expressions.SCENARIOS[name](Client(*server), samples.get(name))
        if name == conversion.NAME:
            return conversion.transcript(Client(*server), peer)
        if name in DIALECTS:
            return DIALECTS[name].transcript(Client(*server), resources)
        kind = SPECIAL_SCENARIOS.get(name, Scenario)
        return kind(Client(*server), schema, resources[name], samples[name]).run()
    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        return dict(zip(names, pool.map(run, names)))


def record_reference(arguments, schema, resources, samples, names):
    """Asks the reference server, or replays its recorded responses."""
    recordings = Recordings(arguments.recordings)
    inputs = {name: [samples[name], sorted(resources[name].subresources)] if name in resources else None for name in names}
    inputs.update({name: (HERE / f"{name}.py").read_text(encoding="utf-8") for name in (admission.NAME, conversion.NAME)})
    inputs["discovery"] = [sample.get("definition") for sample in samples.values()]
    inputs.update({name: expressions.inputs(name, samples) for name in expressions.SCENARIOS})
    inputs.update({name: [pathlib.Path(module.__file__).read_text(encoding="utf-8"), sorted(resources)]
                   for name, module in DIALECTS.items()})
    transcripts = {name: recordings.load(name, inputs[name]) for name in names} if arguments.replay else {}
    missing = [name for name in names if transcripts.get(name) is None]
    if missing and arguments.reference is None:
        sys.exit(NEEDS_REFERENCE)
    if missing:
        definitions.install(Client(*arguments.reference), samples)
    for name, transcript in record(arguments.reference, arguments.shoal[0], schema, resources, samples, missing).items():
        recordings.save(name, inputs[name], transcript)
        transcripts[name] = transcript
    return transcripts


def judge(ours, theirs, samples, is_complete, shows_all):
    """Prints the unknown differences and the patterns that are no longer needed. Returns their number."""
    patterns = known.read(HERE / "known-differences.txt")
    counts, differing, differing_elsewhere = collections.Counter(), set(), set()
    for name in ours:
        has_controller = not samples.get(name, {}).keys().isdisjoint({"settled", "settled_in_shoal"})
        for difference in compare.differences(name, ours[name], theirs[name], has_controller):
            pattern = known.find(patterns, difference.name)
            kind = pattern.kind if pattern else "new"
            counts[kind] += 1
            differing.add((name, difference.step))
            if "managedFields" not in difference.path:
                differing_elsewhere.add((name, difference.step))
            if pattern is None or shows_all:
                print(f"{kind}: {difference.name}\n    {difference.values}")
    stale = [pattern for pattern in patterns if is_complete and pattern.matches == 0]
    for pattern in stale:
        print(f"known-differences.txt:{pattern.line}: no longer differs; remove it: {pattern.text}")
    total = sum(len(steps) for steps in ours.values())
    print(f"figures: {total - len(differing)} of {total} responses are equal, and {total - len(differing_elsewhere)} apart "
          "from managedFields; differences: " +
          ", ".join(f"{counts[kind]} {kind}" for kind in (*known.CLASSES, "new")))
    for area, pattern in AREAS.items():
        steps = {(name, step) for name in ours if re.fullmatch(pattern, name) for step in ours[name]}
        if steps:
            print(f"figures: {area}: {len(steps - differing)} of {len(steps)} responses are equal")
    if "cel-expressions" in ours:
        print(expressions.summary(ours["cel-expressions"], [step for name, step in differing if name == "cel-expressions"]))
    return counts["new"] + len(stale)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--shoal", nargs=2, metavar=("HOST", "TOKEN"), required=True)
    parser.add_argument("--reference", nargs=2, metavar=("HOST", "TOKEN"))
    parser.add_argument("--recordings", required=True, help="the directory for the reference server's responses")
    parser.add_argument("--replay", action="store_true", help="use the recorded responses where they exist")
    parser.add_argument("--schema", required=True, help="the path of kubernetes.schema")
    parser.add_argument("--all", action="store_true", help="also print the known differences")
    parser.add_argument("resources", nargs="*", help='such as "pods" or "deployments.v1.apps"; the default is all')
    arguments = parser.parse_args()
    samples = read_samples()
    definitions.install(Client(*arguments.shoal), samples)
    resources = discovery.resources(Client(*arguments.shoal))
    names = [admission.NAME, conversion.NAME, *expressions.SCENARIOS, *DIALECTS, *resources]
    problems = [*uncovered(resources, samples), *(f"Shoal does not serve {name}" for name in arguments.resources
                                                  if name not in names)]
    if problems:
        sys.exit("\n".join(problems))
    plan = protobuf.Schema(arguments.schema), resources, samples, ["discovery", *(arguments.resources or names)]
    theirs = record_reference(arguments, *plan)
    ours = record(arguments.shoal, arguments.shoal[0], *plan)
    sys.exit(1 if judge(ours, theirs, samples, not arguments.resources, arguments.all) else 0)


if __name__ == "__main__":
    main()
