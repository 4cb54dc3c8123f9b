"""Shortens a sequence for as long as it keeps one of its faults. Candidates are judged in batches, because Kubernetes
runs many at once."""
from itertools import accumulate

from sequence import Model, parse

ESSENTIAL = ('v', 'replicas', 'min', 'max', 'surge', 'unavailable', 'pods')


def removals(steps):
    """Returns the parts that may go: (STEP, None) for a step, and (STEP, WORD) for an option."""
    return [(index, None) for index in range(len(steps))] + [
        (index, word.rstrip(';')) for index, step in enumerate(steps) for word in step.split()
        if '=' in word and word.partition('=')[0] not in ESSENTIAL]


def without(steps, parts):
    """Returns the remaining steps, or none if they use an object or node that does not exist."""
    rest = ['; '.join(' '.join(word for word in action.split() if (index, word) not in parts) for action in step.split(';'))
            for index, step in enumerate(steps) if (index, None) not in parts]
    try:
        Model().after(action for step in rest for action in parse(step))
    except KeyError:
        return []
    return rest


def shrink(steps, judge):
    """`judge` maps a list of sequences to their verdicts, whose `steps` end at the first fault. Returns the last verdict."""
    best, = judge([steps])
    wanted = set(best.faults)

    def failing(choices):
        choices = [parts for parts in choices if without(best.steps, parts)]
        verdicts = judge([without(best.steps, parts) for parts in choices])
        return [(parts, verdict) for parts, verdict in zip(choices, verdicts) if wanted & set(verdict.faults)]
    while wanted and (single := failing([part] for part in removals(best.steps))):
        combined = failing(list(accumulate(parts for parts, _ in single))[1:])
        best = min((verdict for _, verdict in single + combined), key=lambda verdict: (len(verdict.steps), len(str(verdict.steps))))
    return best
