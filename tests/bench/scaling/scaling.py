"""Measures the cost per node in the simulator, and plots it for docs/scaling.md.

    scaling.py COMMAND...   measures with this simulator, such as `shoal-sim`, and rewrites results.tsv and the plots
    scaling.py              only plots results.tsv
    scaling.py --check      fails if the plots do not show results.tsv
"""
import csv
import math
import os
import pathlib
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
RESULTS = HERE / 'results.tsv'
IMAGE = HERE.parents[2] / 'docs/images/scaling.svg'

# Each series varies one dimension of this cluster.
BASE = {'nodes': 100, 'pods': 100}
SERIES = {'nodes': (100, 300, 1000), 'pods': (100, 300, 1000)}
PLOTS = {'start_bytes': 'Bytes sent per node and pod start',
         'idle_bytes_per_s': 'Bytes sent per idle node and second',
         'start_cpu_us': 'CPU microseconds per node and pod start',
         'memory_kib': 'Peak KiB of memory per node'}

FORM = 'nodes {nodes}\nloss 1%\nno-seeds\nstart all\nrun 12s\nintroduce all\nrun 12s\nreset\n'
START = 'repeat {apps}\napps 1 of 10\nrun 100ms\nend\n'
REST = ('await settled within 30s\nrun 1s\nexpect bytes-per-node-pod >= 0\n'
        'run 3s\nreset\nrun 10s\nexpect bytes-per-node-second >= 0\n')


def simulate(command, scenario):
    """Returns the values of the scenario's `expect` statements, and the resource usage of the run."""
    with tempfile.TemporaryDirectory() as directory:
        script, output = pathlib.Path(directory, 'scaling.sim'), pathlib.Path(directory, 'values.csv')
        script.write_text(scenario)
        arguments = [*command, '--quiet', '--scenario', str(script), '--csv', str(output)]
        _, status, usage = os.wait4(os.posix_spawnp(command[0], arguments, os.environ), 0)
        if status != 0:
            sys.exit(f'this scenario failed:\n{scenario}')
        rows = csv.reader(output.read_text().splitlines())
        return {name: value for _, _, line, name, value in rows if line != '0'}, usage


def measure(command, nodes, pods):
    form = FORM.format(nodes=nodes)
    _, empty = simulate(command, f'{form}run {pods * 10}ms\n{REST}')
    values, usage = simulate(command, form + START.format(apps=pods // 10) + REST)
    return {'nodes': nodes, 'pods': pods,
            'start_bytes': round(float(values['bytes-per-node-pod'])),
            'idle_bytes_per_s': round(float(values['bytes-per-node-second'])),
            'start_cpu_us': round((usage.ru_utime - empty.ru_utime) * 1e6 / nodes / pods),
            'memory_kib': usage.ru_maxrss // nodes}


def measure_all(command):
    sizes = {(nodes, BASE['pods']) for nodes in SERIES['nodes']} | {(BASE['nodes'], pods) for pods in SERIES['pods']}
    rows = [measure(command, *size) for size in sorted(sizes)]
    lines = [rows[0].keys(), *(row.values() for row in rows)]
    RESULTS.write_text(''.join('\t'.join(map(str, line)) + '\n' for line in lines))


def plot(rows, varied, column):
    """Draws one plot. The x axis is logarithmic, and the y axis is linear from zero."""
    fixed = 'pods' if varied == 'nodes' else 'nodes'
    points = [(row[varied], row[column]) for row in rows if row[fixed] == BASE[fixed]]
    low, high, top = points[0][0], points[-1][0], max(row[column] for row in rows)
    parts, line = [], []
    for size, value in points:
        x, y = round(50 + 260 * math.log(size / low, high / low)), round(140 - 95 * value / top)
        line.append(f'{x},{y}')
        parts.append(f'<circle cx="{x}" cy="{y}" r="3" fill="#1f6feb"/>'
                     f'<text x="{x}" y="{y - 8}">{value:,}</text><text x="{x}" y="155">{size:,}</text>')
    return '\n'.join([f'<text x="180" y="18" font-weight="bold">{PLOTS[column]}</text>',
                      '<path d="M25 30V140H335" fill="none" stroke="gray"/><text x="16" y="143">0</text>',
                      f'<polyline points="{" ".join(line)}" fill="none" stroke="#1f6feb" stroke-width="2"/>', *parts,
                      f'<text x="180" y="172" fill="dimgray">{varied}, with {BASE[fixed]} {fixed}</text>'])


def image():
    rows = [{name: int(value) for name, value in row.items()}
            for row in csv.DictReader(RESULTS.read_text().splitlines(), delimiter='\t')]
    plots = [f'<g transform="translate({360 * x} {190 * y})">\n{plot(rows, varied, column)}\n</g>'
             for y, column in enumerate(PLOTS) for x, varied in enumerate(SERIES)]
    return '\n'.join([f'<svg xmlns="http://www.w3.org/2000/svg" width="720" height="{190 * len(PLOTS)}" '
                      'font-family="sans-serif" font-size="12" text-anchor="middle">',
                      '<rect width="100%" height="100%" fill="white"/>', *plots, '</svg>\n'])


def main():
    if sys.argv[1:] == ['--check']:
        if IMAGE.read_text() != image():
            sys.exit('docs/images/scaling.svg does not show results.tsv: run python3 tests/bench/scaling/scaling.py')
        return
    if sys.argv[1:]:
        measure_all(sys.argv[1:])
    IMAGE.write_text(image())


if __name__ == '__main__':
    main()
