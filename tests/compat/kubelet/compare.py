"""Compares two outputs of observe.py: compare.py [--all] KUBELET SHOAL. Fails on a difference that is not documented."""
import json
import re
import sys
from fnmatch import fnmatchcase
from pathlib import Path

from cases import CASES

DOCUMENT = Path(__file__).parents[3] / 'docs/reference/runtime-differences.md'


def known_patterns():
    """Returns the CASE:KEY patterns in the last column of the document's table."""
    rows = [line.split('|')[-2] for line in DOCUMENT.read_text().splitlines() if line.startswith('|')]
    return [pattern for row in rows for pattern in re.findall('`([^`]+)`', row)]


def main(arguments):
    kubelet, shoal = (json.loads(Path(path).read_text()) for path in arguments[-2:])
    patterns = known_patterns()
    unused = set(patterns) if len(kubelet) == len(CASES) else set()
    compared = known = failed = 0
    for case, expected in kubelet.items():
        for key in sorted(expected.keys() | shoal[case].keys()):
            compared += 1
            if expected.get(key) == shoal[case].get(key):
                continue
            matching = {pattern for pattern in patterns if fnmatchcase(f'{case}:{key}', pattern)}
            unused -= matching
            known += bool(matching)
            failed += not matching
            if not matching or '--all' in arguments:
                print(f'{"known" if matching else "DIFFERS"} {case}:{key}: kubelet {expected.get(key)!r}, Shoal {shoal[case].get(key)!r}')
    # Some differences depend on the host, such as its resource limits.
    for pattern in sorted(unused):
        print(f'not seen on this host: {pattern}')
    print(f'{len(kubelet)} pods, {compared} observations, {known} known differences, {failed} others')
    return failed > 0


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
