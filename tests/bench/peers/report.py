"""report.py [--check]: writes the tables and the chart of the documentation from the .tsv files in this directory.

Each table replaces the text between a comment such as `<!-- benchmark -->` and `<!-- end -->`. With --check,
nothing is written, and the exit status is 1 if a document does not show the recorded results."""
import math
import re
import sys
from collections import namedtuple
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
SYSTEMS = {'shoal': 'Shoal', 'kubernetes': 'Kubernetes', 'nomad': 'Nomad'}
COLUMNS = {'shoal': 'Shoal', 'shoal-majority': 'Shoal (majority)', **SYSTEMS, 'swarm': 'Docker Swarm'}
COLORS = {'shoal': '#0b7285', 'shoal-majority': '#3bc9db', 'kubernetes': '#868e96', 'nomad': '#c2a878', 'swarm': '#748ffc'}
ONE_SERVER, THREE_SERVERS = 'one-server.tsv', 'three-servers.tsv'

# The README also shows every row that Shoal loses.
Row = namedtuple('Row', 'name title unit in_readme')
ROWS = [
    Row('apply_1_s', 'Start 1 pod', 's', True),
    Row('apply_10_s', 'Start 10 pods', 's', False),
    Row('apply_100_s', 'Start 100 pods', 's', True),
    Row('roll_10_s', 'Rolling update of 10 pods', 's', False),
    Row('jobs_200_s', 'Run 200 Jobs', 's', True),
    Row('death_to_ready_s', 'Replace the pods of a failed node', 's', True),
    Row('up_to_first_pod_s', 'Start a cluster and its first pod', 's', False),
    Row('idle_pss_worker_mb', 'Idle memory (PSS) per worker', 'MB', True),
    Row('idle_pss_cluster_mb', 'Idle memory (PSS) of the cluster', 'MB', False),
    Row('get_ms', 'Get one object', 'ms', False),
    Row('list_100_running_pods_ms', 'List 100 running pods', 'ms', False),
    Row('list_5000_objects_ms', 'List 5,000 small objects', 'ms', False),
    Row('list_5000_waiting_pods_ms', 'List 5,000 pending pods', 'ms', False),
    Row('conditional_writes_1_clients_per_s', 'Conditional writes, 1 client', 'per second', False),
    Row('conditional_writes_8_clients_per_s', 'Conditional writes, 8 clients', 'per second', False),
    Row('watch_ms', 'Watch latency', 'ms', False),
    Row('watch_in_a_burst_ms', 'Watch latency during a burst of writes', 'ms', False),
    Row('lived_in_apply_1_s', 'Lived-in: start 1 pod', 's', False),
    Row('lived_in_apply_10_s', 'Lived-in: start 10 pods', 's', False),
    Row('lived_in_idle_pss_worker_mb', 'Lived-in: memory (PSS) per worker', 'MB', False),
    Row('lived_in_idle_pss_cluster_mb', 'Lived-in: memory (PSS) of the cluster', 'MB', False),
    Row('lived_in_idle_cpu_cluster_percent', 'Lived-in: idle CPU usage of the cluster', 'percent of a core', False),
    Row('lived_in_get_ms', 'Lived-in: get one object', 'ms', False),
    Row('lived_in_list_deployments_ms', 'Lived-in: list 2,000 Deployments', 'ms', False),
    Row('lived_in_conditional_writes_1_clients_per_s', 'Lived-in: conditional writes, 1 client', 'per second', False),
    Row('lived_in_conditional_writes_8_clients_per_s', 'Lived-in: conditional writes, 8 clients', 'per second', False),
    Row('lived_in_watch_ms', 'Lived-in: watch latency', 'ms', False),
]
DISTURBANCES = {'blip3': 'Link down for 3 s', 'blip10': 'Link down for 10 s', 'blip45': 'Link down for 45 s', 'pause': 'Agent paused for 30 s',
                'switch': 'Switch down for 30 s', 'reboot': 'Power off for 30 s', 'death': 'Node dies'}
README_DISTURBANCES = ('blip45', 'reboot', 'death')
COSTS = {'web_down_s': 'Web service down', 'model_down_s': 'Model down', 'stateful_down_s': 'StatefulSet down',
         'job_down_s': 'Job not running', 'job_discarded_s': 'Job work discarded'}


class NotComparable(float):
    """A figure that is shown, but not compared."""


def read_medians(file):
    """Returns {(system, name): median}. A list from Kubernetes' cache replaces the slower one from etcd."""
    medians = {}
    for line in (HERE / file).read_text().splitlines():
        if not line.startswith('#'):
            key, median, _, _, *marks = line.split('\t')
            medians[tuple(key.replace('_from_cache', '').split('.'))] = (NotComparable if 'not comparable' in marks else float)(median)
    return medians


def figure(value):
    """Keeps two significant digits, and all digits before the decimal point."""
    return f'{value:,.{max(0, 1 - math.floor(math.log10(value)))}f}'


def advantage(medians, row):
    """Returns how many times better Shoal is than the best of the other systems. If the run has its figure with
    --ack majority, that one counts."""
    own = medians.get(('shoal-majority', row.name), medians['shoal', row.name])
    others = [value for (system, name), value in medians.items()
              if name == row.name and not system.startswith('shoal') and not isinstance(value, NotComparable)]
    return own / max(others) if row.unit == 'per second' else min(others) / own


def table(medians, rows):
    def cell(system, row):
        if (value := medians.get((system, row.name))) is None:
            return 'Not applicable' if system == 'swarm' else 'Not measured'
        return f'{figure(value)} {row.unit}' + ' (not comparable)' * isinstance(value, NotComparable)
    systems = [system for system in COLUMNS if (system, rows[0].name) in medians]
    own = COLUMNS['shoal-majority' if 'shoal-majority' in systems else 'shoal']
    titles = ['Measurement', *map(COLUMNS.get, systems), f'{own} against the {"best" if "swarm" in systems else "better"} one']
    lines = ['| ' + ' | '.join(titles) + ' |', '|---' * len(titles) + '|']
    for row in rows:
        cells = [cell(system, row) for system in systems]
        ratio = advantage(medians, row)
        verdict = f'{figure(ratio)}x better' if ratio >= 1 else f'{figure(1 / ratio)}x worse'
        lines.append('| ' + ' | '.join([row.title, *cells, verdict]) + ' |')
    return '\n'.join(lines) + '\n'


def disturbance_table(medians, names):
    """Each cell has the whole seconds of all systems. It is bold if Shoal loses by more than the rounding."""
    def cell(name):
        own, *others = values = [round(medians[system, name], 0) for system in SYSTEMS]
        text = ' / '.join('never' if math.isinf(value) else f'{value:.0f}' for value in values)
        return f'**{text}**' if own > min(others) + 1 else text
    lines = [f'| Seconds: {" / ".join(SYSTEMS.values())} | {" | ".join(COSTS.values())} |', '|---' * (len(COSTS) + 1) + '|']
    for name in names:
        lines.append('| ' + ' | '.join([DISTURBANCES[name], *(cell(f'{name}_{cost}') for cost in COSTS)]) + ' |')
    return '\n'.join(lines) + '\n'


def build_of(file):
    """Names the build that was measured, in the form that scripts/checks/figures requires."""
    measured, suffix = re.search(r'# shoal: shoal ([\d.]+)(-dev)?,', (HERE / file).read_text()).groups()
    current = re.search(r"^ *version: '([\d.]+)", (ROOT / 'meson.build').read_text(), re.MULTILINE)[1]
    name = f'a development build of Shoal {measured}' if suffix else f'Shoal {measured}'
    return name if measured == current else f'an earlier version, {name}'


def caption(file):
    cores = re.search(r'(\d+) cores', (HERE / file).read_text())[1]
    return (f'The other systems had **{"one server" if file == ONE_SERVER else "three servers"}** each. The figures are medians from '
            f'one run on a host with {cores} cores,\nwith {build_of(file)}.\n'
            f'[`{file}`](../tests/bench/peers/{file}) has the versions, all measurements and their ranges.\n')


def further_sections():
    one, three = read_medians(ONE_SERVER), read_medians(THREE_SERVERS)
    return {'caption': caption(THREE_SERVERS),
            'one_server': caption(ONE_SERVER) + '\n' + table(one, [row for row in ROWS if ('shoal', row.name) in one]),
            'queue': f'In one trial, Slurm took {figure(three["slurm", "drain_2000_s"])} seconds and Shoal '
                     f'{figure(three["shoal", "drain_2000_s"])}. That was {build_of(THREE_SERVERS)}.\n'}


def chart(medians, rows):
    """Draws a group of bars for each row. Each group has its own linear scale."""
    parts, y = [], 8
    for row in rows:
        values = {system: medians[system, row.name] for system in COLUMNS if (system, row.name) in medians}
        parts.append(f'<text x="12" y="{y + 14}" font-weight="bold">{row.title}</text>')
        y += 20
        for system, value in values.items():
            width = max(1, round(480 * value / max(values.values())))
            parts.append(f'<text x="12" y="{y + 11}">{COLUMNS[system]}</text>'
                         f'<rect x="120" y="{y}" width="{width}" height="13" fill="{COLORS[system]}"/>'
                         f'<text x="{126 + width}" y="{y + 11}">{figure(value)} {row.unit}</text>')
            y += 16
        y += 8
    return '\n'.join([f'<svg xmlns="http://www.w3.org/2000/svg" width="680" height="{y}" font-family="sans-serif" font-size="12">',
                      '<rect width="100%" height="100%" fill="white"/>', *parts, '</svg>\n'])


def with_tables(path, page=None, **tables):
    page = page or path.read_text()
    for marker, text in tables.items():
        page, count = re.subn(rf'(?s)(?<=<!-- {marker} -->\n).*?(?=<!-- end -->)', lambda _: text, page)
        if count != 1:
            sys.exit(f'{path}: expected one table between <!-- {marker} --> and <!-- end -->')
    return page


def main():
    medians = read_medians(THREE_SERVERS)
    rows = [row for row in ROWS if ('shoal', row.name) in medians]
    readme_rows = [row for row in rows if row.in_readme or advantage(medians, row) < 1]
    costs = read_medians('disturbances.tsv')
    readme, page = ROOT / 'README.md', ROOT / 'docs/benchmarks.md'
    wanted = {readme: with_tables(readme, benchmark=table(medians, readme_rows), disturbances=disturbance_table(costs, README_DISTURBANCES)),
              page: with_tables(page, benchmark=table(medians, rows), disturbances=disturbance_table(costs, DISTURBANCES)),
              ROOT / 'docs/images/benchmarks.svg': chart(medians, [row for row in rows if row.unit == 's'])}
    wanted[page] = with_tables(page, wanted[page], **further_sections())
    outdated = [path for path, text in wanted.items() if not path.exists() or path.read_text() != text]
    if sys.argv[1:] == ['--check'] and outdated:
        sys.exit(f'{outdated[0].relative_to(ROOT)} does not show the recorded results: run python3 tests/bench/peers/report.py')
    for path in outdated:
        path.write_text(wanted[path])


if __name__ == '__main__':
    main()
