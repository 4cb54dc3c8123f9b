"""Shortens a sequence for as long as it keeps one of its faults. Candidates are judged in batches, because both engines run
many at once."""
from itertools import accumulate

from sequence import Model, parse

ESSENTIAL = ('text', 'task')


def removals(steps):
    """Returns the parts that may go: (STEP, ACTION, None) for an action, and (STEP, ACTION, WORD) for an option."""
    actions = [(index, number, action) for index, step in enumerate(steps) for number, action in enumerate(step.split(';'))]
    return [(index, number, None) for index, number, _ in actions] + [
        (index, number, word) for index, number, action in actions for word in action.split()
        if '=' in word and word.partition('=')[0] not in ESSENTIAL]


def without(steps, parts):
    """Returns the remaining steps, or none if they use a project or service that does not exist."""
    rest = ['; '.join(' '.join(word for word in action.split() if (index, number, word) not in parts)
                      for number, action in enumerate(step.split(';')) if (index, number, None) not in parts)
            for index, step in enumerate(steps)]
    rest = list(filter(None, rest))
    try:
        Model().after(action for step in rest for action in parse(step))
    except KeyError:
        return []
    return rest


def shrink(steps, judge):
    """`judge` maps a list of sequences to their verdicts, whose `steps` end at the first fault. Returns the last verdict."""
    best, = judge([steps])
    wanted = best.kinds_of_faults()

    def failing(choices):
        choices = [parts for parts in choices if without(best.steps, parts)]
        verdicts = judge([without(best.steps, parts) for parts in choices])
        return [(parts, verdict) for parts, verdict in zip(choices, verdicts) if wanted & verdict.kinds_of_faults()]
    while wanted and (single := failing([part] for part in removals(best.steps))):
        combined = failing(list(accumulate(parts for parts, _ in single))[1:])
        best = min((verdict for _, verdict in single + combined), key=lambda verdict: len(str(verdict.steps)))
    return best
