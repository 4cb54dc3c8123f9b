"""The list of expected failures, and the verdict on a result."""
import collections
import re
from pathlib import Path

LIST = Path(__file__).with_name('expected-failures.tsv')
WIDER_LIST = Path(__file__).with_name('wider-failures.tsv')
DOCUMENT = Path(__file__).parents[3] / 'docs/reference/conformance.md'
# Messages that say nothing about the reason of a failure.
GENERIC_CAUSES = ['', 'Unexpected error: timed out waiting for the condition occurred']
# A case whose reason has this prefix depends on timing, and may also pass.
INTERMITTENT = 'intermittent-'

# `pattern` is a compiled regular expression that must be found in the cause of the failure.
Expected = collections.namedtuple('Expected', 'reason pattern')


def parse(text, document, source_name=LIST.name):
    """Maps the name of each listed case to an Expected. Every reason must have a row in the document's table."""
    expected = {}
    for number, line in enumerate(text.splitlines(), 1):
        if not line or line.startswith('#'):
            continue
        place, fields = f'{source_name}:{number}', line.split('\t')
        if len(fields) != 3 or not all(fields) or fields[1] in expected:
            raise ValueError(f'{place}: expected a reason, a case that is not listed yet and a pattern, separated by tabs')
        reason, name, source = fields
        if f'\n| `{reason}` |' not in document:
            raise ValueError(f'{place}: {DOCUMENT.name} does not explain the reason {reason}')
        try:
            pattern = re.compile(source)
        except re.error as error:
            raise ValueError(f'{place}: invalid pattern: {error}') from None
        if any(pattern.search(cause) for cause in GENERIC_CAUSES):
            raise ValueError(f'{place}: the pattern also matches unrelated failures')
        expected[name] = Expected(reason, pattern)
    return expected


def load(path):
    return parse(path.read_text(), DOCUMENT.read_text(), path.name)


def objection(result, expected):
    """Returns why a result is unacceptable, or None. `expected` is None if the case is not listed."""
    if result.outcome == 'error':
        return 'the case did not run'
    if result.outcome == 'pass':
        must_fail = expected and not expected.reason.startswith(INTERMITTENT)
        return 'the case passes; remove it from the expected failures' if must_fail else None
    problem = {'fail': 'the case failed', 'timeout': 'the case timed out', 'skip': 'the case skipped itself'}[result.outcome]
    if not expected:
        return problem
    return None if expected.pattern.search(result.cause()) else \
        f'{problem}, but its message does not match the recorded cause: {expected.pattern.pattern}'
