#!/usr/bin/env -S python3 -B
"""Compares sequences of commands and edits under Docker Compose and under Shoal. See README.md."""
import argparse
import os
import re
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

import image
import network
import recordings
from engines import Docker, Shoal
from generator import generate
from judge import judge
from runner import Runner
from sequence import scripted
from shrink import shrink


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('command', choices=['record', 'replay', 'check', 'shrink', 'judge', 'image'])
    parser.add_argument('pattern', nargs='?', default='', help='a regular expression that selects sequences by name')
    parser.add_argument('--seeds', type=int, help='the number of generated sequences (default: those that are recorded)')
    parser.add_argument('--first-seed', type=int, default=0)
    parser.add_argument('--again', action='store_true', help='also run the sequences whose outcomes are stored')
    parser.add_argument('--width', type=int, default=12, help='how many sequences run at once')
    parser.add_argument('--recordings', type=Path, default=recordings.FILE, help="the file with Docker's outcomes")
    parser.add_argument('--outcomes', type=Path, help="a file that keeps Shoal's outcomes, to resume a replay or to judge it again")
    parser.add_argument('-v', '--verbose', action='store_true', help='also show the intended differences')
    parser.add_argument('-q', '--quiet', action='store_true', help='show one line for each sequence that has a fault')
    engines = parser.add_argument_group('set by tests/release/compose-sequences')
    engines.add_argument('--directory', type=Path, help="for the projects; Docker's host has it at the same path")
    engines.add_argument('--upstream', help='the address at which the machines expect a name server')
    engines.add_argument('--docker', nargs=3, metavar=('COMPOSE', 'SOCKET', 'ADDRESS'))
    engines.add_argument('--shoal', nargs=3, metavar=('PROGRAM', 'KUBECONFIG', 'ADDRESSES'))
    options = parser.parse_intermixed_args()
    if options.command not in ('judge', 'image') and not options.directory:
        parser.error(f'{options.command} needs the engines: run it through tests/release/compose-sequences')
    return options


def select(options, stored):
    """Returns steps by name. A generated sequence keeps the steps with which it was recorded."""
    generated = {name: steps for name, (steps, _) in stored.items() if name.startswith('seed-')}
    if options.seeds is not None:
        seeds = range(options.first_seed, options.first_seed + options.seeds)
        generated = {f'seed-{seed}': generated.get(f'seed-{seed}') or generate(seed) for seed in seeds}
    return {name: steps for name, steps in {**scripted(), **generated}.items() if re.search(options.pattern, name)}


def lacking(sequences, stored):
    return {name: steps for name, steps in sequences.items() if name not in stored or stored[name][0] != steps}


def show(options, name, verdict, output=''):
    if verdict.faults or options.verbose:
        details = [*verdict.lines(options.verbose), *(f'    | {line}' for line in output.splitlines()[-25:] if verdict.faults), '']
        print(f'{name}: {verdict.summary()}', *[] if options.quiet else details, sep='\n', flush=True)


def summarize(sequences, verdicts):
    tally, agreeing = sum((verdict.tally for verdict in verdicts), Counter()), sum(not verdict.faults for verdict in verdicts)
    print(f'{agreeing} of {len(sequences)} sequences have no fault, and {len(sequences) - len(verdicts)} have no outcome. Steps:',
          *(f'{count} {what};' for what, count in tally.most_common()))
    return int(agreeing < len(sequences))


class Comparison:
    def __init__(self, options):
        self.options, self.recorded = options, recordings.load(options.recordings)
        self.replayed = recordings.load(options.outcomes) if options.outcomes else {}
        if options.directory:
            network.serve_upstream(options.upstream)
            self.runner = Runner(options.directory)
            self.docker = options.docker and Docker(*options.docker)
            self.shoal = options.shoal and Shoal(*options.shoal[:2], options.shoal[2].split(','))

    def run_all(self, function, sequences):
        """Yields (NAME, RESULT) as the sequences finish. One that raises an exception has no result."""
        with ThreadPoolExecutor(self.options.width) as pool:
            futures = {pool.submit(function, name, steps): name for name, steps in sequences.items()}
            for future in as_completed(futures):
                if future.exception():
                    print(f'{futures[future]}: {future.exception()!r}', flush=True)
                else:
                    yield futures[future], future.result()

    def record(self, sequences, is_kept=True):
        sequences = sequences if self.options.again or not is_kept else lacking(sequences, self.recorded)
        count = 0
        for count, (name, outcomes) in enumerate(self.run_all(lambda _, steps: self.runner.record(self.docker, steps), sequences), 1):
            self.recorded[name] = sequences[name], outcomes
            if is_kept:
                current = scripted()
                recordings.save(self.options.recordings,
                                {name: entry for name, entry in self.recorded.items() if name in current or name.startswith('seed-')})
        print(f'recorded {count} of {len(sequences)} sequences', flush=True)
        return int(count < len(sequences))

    def judge(self, sequences):
        verdicts = {name: judge(steps, self.recorded[name][1], self.replayed[name][1]) for name, steps in sequences.items()
                    if name not in lacking(sequences, self.replayed)}
        for name, verdict in verdicts.items():
            show(self.options, name, verdict)
        return summarize(sequences, verdicts.values())

    def replay(self, sequences):
        if missing := lacking(sequences, self.recorded):
            return f'run `tests/release/compose-sequences record` for: {" ".join(missing)}'
        pending = sequences if self.options.again else lacking(sequences, self.replayed)
        verdicts = [judge(steps, self.recorded[name][1], self.replayed[name][1]) for name, steps in sequences.items() if name not in pending]
        for name, (outcomes, log) in self.run_all(lambda name, _: self.runner.replay(self.shoal, *self.recorded[name]), pending):
            verdicts.append(judge(*self.recorded[name], outcomes))
            show(self.options, name, verdicts[-1], log[len(verdicts[-1].steps) - 1])
            self.replayed[name] = sequences[name], outcomes
            if self.options.outcomes:
                recordings.save(self.options.outcomes, self.replayed)
        return summarize(sequences, verdicts)

    def check(self, sequences):
        return self.record(sequences, is_kept=False) or self.replay(sequences)

    def shrink(self, sequences):
        def compare(steps):
            expected = self.runner.record(self.docker, steps)
            return judge(steps, expected, self.runner.replay(self.shoal, steps, expected)[0])
        with ThreadPoolExecutor(self.options.width) as pool:
            for name, steps in sequences.items():
                show(self.options, name, shrink(steps, lambda batch: list(pool.map(compare, batch))))


def main(options):
    if options.command == 'image':
        sys.stdout.buffer.write(image.build())
        return 0
    os.umask(0o022)
    comparison = Comparison(options)
    sequences = select(options, comparison.recorded)
    return getattr(comparison, options.command)(sequences) if sequences else 'no sequence matches'


if __name__ == '__main__':
    sys.exit(main(parse_arguments()))
