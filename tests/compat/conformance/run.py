"""Runs conformance cases against a cluster and compares the results with the list of expected failures."""
import argparse
import collections
import concurrent.futures
import hashlib
import os
import random
import re
import shlex
import sys
import threading
from pathlib import Path

import expectations
import proxy
import suite

# Cases that change nodes or need an idle cluster. They run last, one at a time.
SERIAL = re.compile(r'\[(Serial|Disruptive)\]')
CASES_PER_PROCESS = 6
WIDER_CASES = Path(__file__).with_name('wider.txt')


def parse_arguments():
    parser = argparse.ArgumentParser(prog='tests/release/conformance', description=__doc__, allow_abbrev=False)
    parser.add_argument('--cache', type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument('--kubeconfig', help=argparse.SUPPRESS)
    parser.add_argument('--wider', action='store_true', help='run the cases of wider.txt instead')
    parser.add_argument('--focus', metavar='PATTERN', type=re.compile, help='run only the cases that match')
    parser.add_argument('--skip', metavar='PATTERN', type=re.compile, help='omit the cases that match')
    parser.add_argument('--names', metavar='FILE', type=Path, help='run only these cases, one per line')
    parser.add_argument('--jobs', metavar='N', type=int, default=16, help='run N cases at a time (default: 16)')
    parser.add_argument('--logs', metavar='DIRECTORY', type=Path, help='write results.tsv and a log of each case')
    parser.add_argument('--list', action='store_true', help='print the names of the cases instead of running them')
    return parser.parse_args()


def read_names(path):
    lines = [line for line in path.read_text().splitlines() if line.strip() and not line.startswith('#')]
    return list(dict.fromkeys(map(suite.normalize, lines)))


def select(arguments, expected):
    known = read_names(WIDER_CASES) if arguments.wider else suite.case_names(arguments.cache)
    names = read_names(arguments.names) if arguments.names else known
    for name in [*names, *expected]:
        if name not in known:
            raise ValueError(f'no such conformance case: {name}')
    names = [name for name in names if (not arguments.focus or arguments.focus.search(name)) and
             not (arguments.skip and arguments.skip.search(name))]
    if not names:
        raise ValueError('no conformance case is selected')
    return names


def group(names, jobs):
    """Distributes cases over processes. Slow cases start first, and the others are mixed to even out the load."""
    quick = [name for name in names if not suite.SLOW.search(name)]
    random.Random(0).shuffle(quick)
    count = max(-(-len(quick) // CASES_PER_PROCESS), min(jobs, len(quick)))
    return [[name] for name in names if suite.SLOW.search(name)] + [quick[i::count] for i in range(count)]


class Report:
    """Prints results as they arrive, in the format of tests/lib/results.sh."""

    def __init__(self, expected, logs):
        self.expected, self.logs = expected, logs
        self.passed = self.objections = 0
        self.lock = threading.Lock()
        if logs:
            logs.mkdir(parents=True, exist_ok=True)
            (logs / 'results.tsv').write_text('')

    def _save(self, result):
        log = hashlib.sha256(result.name.encode()).hexdigest()[:8] + '.log'
        (self.logs / log).write_text(result.log)
        with open(self.logs / 'results.tsv', 'a') as file:
            print(result.name, result.outcome, round(result.seconds), log, result.cause(), sep='\t', file=file)

    def add(self, result):
        expected = self.expected.get(result.name)
        objection = expectations.objection(result, expected)
        title = f'conformance: {result.name}' + (f' (expected to fail: {expected.reason})' if expected else '')
        with self.lock:
            self.passed += result.outcome == 'pass'
            self.objections += objection is not None
            details = f'\n    {objection}\n    {result.cause()}'.rstrip() if objection else ''
            print(f'{"not ok" if objection else "ok"} {title} ({result.seconds:.0f} s){details}', flush=True)
            with open(os.environ['SHOAL_RESULTS'], 'a') as file:
                repeat = shlex.join(['tests/release/conformance', *(['--wider'] if '--wider' in sys.argv else []),
                                     '--focus', re.escape(result.name)])
                print('failed' if objection else 'passed', 1, f'{title}\t{repeat}', file=file)
            if self.logs:
                self._save(result)


def run(arguments, names, jobs, report):
    def run_group(members, access):
        for result in suite.run(arguments.cache, access, members):
            report.add(result)

    with proxy.serve(arguments.cache / 'bin/kubectl', arguments.kubeconfig) as proxied, \
            concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        names_by_access = collections.defaultdict(list)
        for name in names:
            matches = [access for cases, access in proxied.items() if arguments.wider and cases.search(name)]
            names_by_access[matches[0] if matches else suite.Access(arguments.kubeconfig)].append(name)
        for future in [pool.submit(run_group, members, access)
                       for access, chosen in names_by_access.items() for members in group(chosen, jobs)]:
            future.result()


def main():
    arguments = parse_arguments()
    try:
        expected = expectations.load(expectations.WIDER_LIST if arguments.wider else expectations.LIST)
        names = select(arguments, expected)
    except (OSError, ValueError) as error:
        sys.exit(str(error))
    if arguments.list:
        print('\n'.join(names))
        return
    report = Report(expected, arguments.logs)
    run(arguments, [name for name in names if not SERIAL.search(name)], arguments.jobs, report)
    run(arguments, [name for name in names if SERIAL.search(name)], 1, report)
    print(f'figures: {report.passed} of {len(names)} {"wider" if arguments.wider else "conformance"} cases pass')
    sys.exit(1 if report.objections else 0)


if __name__ == '__main__':
    main()
