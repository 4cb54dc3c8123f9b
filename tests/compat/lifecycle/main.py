#!/usr/bin/env -S python3 -B
"""Compares sequences of changes on Shoal and on Kubernetes. See README.md."""
import argparse
import re
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

import recordings
from generator import generate
from judge import replay
from sequence import scripted
from shoal import Shoal
from shrink import shrink


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('command', choices=['replay', 'record', 'check', 'shrink'])
    parser.add_argument('pattern', nargs='?', default='', help='a regular expression that selects sequences by name')
    parser.add_argument('--host', default=Path(__file__).resolve().parents[3] / 'build-release/tests/compat/lifecycle/lifecycle-host')
    parser.add_argument('--seeds', type=int, help='the number of generated sequences (default: those that are recorded)')
    parser.add_argument('--first-seed', type=int, default=0)
    parser.add_argument('--again', action='store_true', help='also record the sequences that have a recording')
    parser.add_argument('--width', type=int, default=32, help='how many sequences run on Kubernetes at once')
    parser.add_argument('--token', help='for the API server on 127.0.0.1; tests/release/lifecycle sets it')
    parser.add_argument('-v', '--verbose', action='store_true', help='show the pods after every step')
    parser.add_argument('-q', '--quiet', action='store_true', help='show one line for each sequence that differs')
    options = parser.parse_intermixed_args()
    if options.command != 'replay' and not options.token:
        parser.error(f'{options.command} needs Kubernetes: run it through tests/release/lifecycle')
    return options


def select(options, stored):
    """Returns steps by name. A generated sequence keeps the steps with which it was recorded."""
    generated = {name: steps for name, (steps, _) in stored.items() if name.startswith('seed-')}
    if options.seeds is not None:
        seeds = range(options.first_seed, options.first_seed + options.seeds)
        generated = {f'seed-{seed}': generated.get(f'seed-{seed}') or generate(seed) for seed in seeds}
    return {name: steps for name, steps in {**scripted(), **generated}.items() if re.search(options.pattern, name)}


def known_differences():
    """Returns the number of the step that may differ, by sequence."""
    lines = (Path(__file__).parent / 'known_differences.txt').read_text().splitlines()
    return {line.split()[0]: int(line.split()[1]) for line in lines if line and not line.startswith('#')}


def replay_all(options, shoal, sequences, recorded):
    known, results, tally = known_differences(), Counter(), Counter()
    for name, steps in sequences.items():
        verdict = replay(shoal, name, steps, recorded[name][1])
        result = verdict.result(known.get(name))
        results[result] += 1
        tally += verdict.tally
        if result == 'fault' or options.verbose:
            print(f'{name}: {verdict.summary()}', *[] if options.quiet else [*verdict.lines(options.verbose), ''], sep='\n', flush=True)
        elif result == 'agreement' and name in known:
            print(f'{name}: agrees, but is in known_differences.txt', flush=True)
    print(f'{results["agreement"]} of {len(sequences)} sequences agree, and {results["known"]} have known differences. Steps:',
          *(f'{count} {what};' for what, count in tally.most_common()))
    return int(results['fault'] > 0)


def use_kubernetes(options, shoal, sequences, stored):
    from kubernetes import Kubernetes  # A replay needs no TLS.
    plane, pool = Kubernetes(options.token), ThreadPoolExecutor(options.width)
    if options.command == 'shrink':
        for name, steps in sequences.items():
            verdict = shrink(steps, lambda batch: [replay(shoal, name, *pair) for pair in zip(batch, pool.map(plane.record, batch))])
            print(f'{name}: {verdict.summary()}', *verdict.lines(False), '', sep='\n', flush=True)
        return 0
    futures = {pool.submit(plane.record, sequences[name]): name for name in sorted(sequences, key=lambda name: -len(sequences[name]))}
    for count, future in enumerate(as_completed(futures), 1):
        stored[futures[future]] = sequences[futures[future]], future.result()
        if options.command == 'record' and (count % 20 == 0 or count == len(futures)):
            current = scripted()
            recordings.save({name: entry for name, entry in stored.items() if name in current or name.startswith('seed-')})
            print(f'recorded {count} of {len(futures)}', flush=True)
    return replay_all(options, shoal, sequences, stored) if options.command == 'check' else 0


def main(options, shoal):
    stored = recordings.load()
    sequences = select(options, stored)
    missing = {name: steps for name, steps in sequences.items() if name not in stored or stored[name][0] != steps}
    if not sequences:
        return 'no sequence matches'
    if options.command != 'replay':
        return use_kubernetes(options, shoal, missing if options.command == 'record' and not options.again else sequences, stored)
    if missing:
        return f'run `tests/release/lifecycle record` for: {" ".join(missing)}'
    return replay_all(options, shoal, sequences, stored)


if __name__ == '__main__':
    arguments = parse_arguments()
    cluster = Shoal(arguments.host)
    status = main(arguments, cluster)
    cluster.close()
    sys.exit(status)
