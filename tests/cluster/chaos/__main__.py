"""The operator chaos test. tests/release/chaos starts it, and docs/development/testing.md describes it."""
import argparse
import datetime
import os
import sys

import journal
import scenarios
from cluster import Cluster
from driver import NAMES, Driver


def parse_arguments():
    parser = argparse.ArgumentParser(prog='tests/release/chaos')
    parser.add_argument('--seed', type=int, default=int(datetime.date.today().strftime('%Y%m%d')), help='default: the date')
    parser.add_argument('--steps', type=int, default=300)
    parser.add_argument('--scenario', choices=scenarios.SCENARIOS, help='run this fixed sequence instead of random steps')
    parser.add_argument('--without', action='append', default=[], choices=NAMES, metavar='ACTION',
                        help=f'never choose this action; without upgrade, all nodes keep the old version ({", ".join(NAMES)})')
    arguments = parser.parse_args()
    if arguments.scenario:
        arguments.steps = 0
    return arguments


def main():
    arguments = parse_arguments()
    journal.log(f'seed {arguments.seed}, {arguments.scenario or f"{arguments.steps} steps"}')
    cluster = Cluster(os.environ['CHAOS_IMAGE'])
    driver = Driver(cluster, arguments.seed, set(NAMES) - set(arguments.without))
    number = 0
    try:
        for node in cluster.nodes if arguments.scenario else ():
            node.version = 'new'
        cluster.start()
        if arguments.scenario:
            scenarios.run(arguments.scenario, cluster, arguments.seed)
        for number in range(1, arguments.steps + 1):
            driver.step(number)
        driver.repair()
        cluster.client.check_rows_now()
        journal.pause(0)
    except journal.Failure as failure:
        cluster.describe()
        options = ''.join(f' --without {name}' for name in arguments.without)
        options += f' --scenario {arguments.scenario}' if arguments.scenario else ''
        print(f'FAILED in step {number}: {failure}')
        print(f'Replay: SHOAL_KEEP_LOGS=/tmp/chaos tests/release/chaos --seed {arguments.seed} --steps {number}{options}')
        return 1
    print('figures:', ', '.join(f'{count} {name}' for name, count in sorted(driver.counts.items())))
    print(f'figures: {len(cluster.client.acknowledged)} rows acknowledged by {len(cluster.client.first_acknowledged_at)} '
          f'server starts; {cluster.client.forfeited_count} more were newer than the copy that '
          f'{cluster.copies.failovers_count} failovers or a restore used; '
          f'status checked {cluster.status_oracle.checks_count} times during outages; '
          f'slowest recovery {cluster.slowest_recovery_s:.0f} s')
    return 0


sys.exit(main())
