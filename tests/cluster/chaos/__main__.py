"""The operator chaos test. tests/release/chaos starts it, and docs/development/testing.md describes it."""
import argparse
import datetime
import os
import shlex
import sys
import traceback

import journal
import scenarios
from cluster import Cluster
from driver import NAMES, Driver


def parse_arguments():
    parser = argparse.ArgumentParser(prog='tests/release/chaos')
    parser.add_argument('--seed', type=int, default=int(datetime.date.today().strftime('%Y%m%d')), help='default: the date')
    parser.add_argument('--steps', type=int, default=150)
    parser.add_argument('--nodes', type=int, choices=range(1, 5), help='the size for most steps (default: 3, or 4 for a scenario)')
    parser.add_argument('--run', type=lambda text: text.split(','), default=[], metavar='ACTION,...',
                        help='run these steps instead of random ones; the fault of ACTION+ lasts into the next step')
    parser.add_argument('--scenario', choices=scenarios.SCENARIOS, help='run this fixed sequence instead of random steps')
    parser.add_argument('--without', action='append', default=[], choices=NAMES, metavar='ACTION',
                        help=f'never choose this action; without upgrade, all nodes keep the old version ({", ".join(NAMES)})')
    arguments = parser.parse_args()
    if unknown := {name.rstrip('+') for name in arguments.run} - set(NAMES):
        parser.error(f'unknown actions: {", ".join(unknown)}')
    arguments.nodes = arguments.nodes or (4 if arguments.scenario else 3)
    if arguments.scenario or arguments.run:
        arguments.steps = len(arguments.run)
    return arguments


def print_figures(cluster, driver):
    print('figures:', ', '.join(f'{count} {name} ({driver.seconds[name]:.0f} s)' for name, count in sorted(driver.counts.items())))
    print('figures:', ', '.join(f'{count} steps at size {size}' for size, count in sorted(driver.sizes.items())))
    print(f'figures: {len(cluster.client.acknowledged)} rows acknowledged by {len(cluster.client.first_acknowledged_at)} '
          f'server starts; {cluster.client.forfeited_count} more were newer than the copy that '
          f'{cluster.copies.failovers_count} failovers or a restore used; '
          f'status checked {cluster.status_oracle.checks_count} times during outages, '
          f'{cluster.status_oracle.long_checks_count} of them after a minute; '
          f'slowest recovery {cluster.slowest_recovery_s:.0f} s')


def main():
    arguments = parse_arguments()
    journal.log(f'seed {arguments.seed}, size {arguments.nodes}, {arguments.scenario or f"{arguments.steps} steps"}')
    cluster = Cluster(os.environ['CHAOS_IMAGE'], arguments.nodes)
    driver = Driver(cluster, arguments.seed, set(NAMES) - set(arguments.without))
    number = 0
    try:
        if (arguments.scenario or arguments.run) and 'upgrade' not in arguments.run:
            for node in cluster.nodes:
                node.version = 'new'
        cluster.start()
        if arguments.scenario:
            scenarios.run(arguments.scenario, cluster, arguments.seed)
        for number, chosen in enumerate(arguments.run or [None] * arguments.steps, 1):
            driver.step(number, chosen)
        driver.repair()
        cluster.client.check_rows_now()
        journal.pause(0)
    except Exception as failure:
        journal.log(traceback.format_exc())
        cluster.describe()
        print_figures(cluster, driver)
        print(f'FAILED in step {number}: {failure}')
        print(f'Replay: SHOAL_KEEP_LOGS=/tmp/chaos tests/release/chaos {shlex.join(sys.argv[1:])} --seed {arguments.seed}')
        return 1
    print_figures(cluster, driver)
    return 0


sys.exit(main())
