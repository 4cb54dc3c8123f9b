"""Compares the outcomes of a sequence, and asks accepted.py about each entry that differs."""
from collections import Counter
from dataclasses import dataclass, field

from accepted import History


@dataclass
class Verdict:
    steps: list  # Up to the first fault.
    faults: dict = field(default_factory=dict)  # The values of Docker and Shoal, by key.
    tally: Counter = field(default_factory=Counter)  # The steps by result.
    accepted: list = field(default_factory=list)  # Of (STEP, KEY, KIND, DOCKER'S VALUE, SHOAL'S VALUE).

    def kinds_of_faults(self):
        return {key.split()[1] for key in self.faults}

    def summary(self):
        return f'step {len(self.steps)} differs in: {", ".join(sorted(self.kinds_of_faults()))}' if self.faults else 'no fault'

    def lines(self, is_verbose):
        for index, step in enumerate(self.steps):
            yield f'  {step}'
            yield from (f'      {key}: Docker {theirs!r}, Shoal {ours!r} ({kind})' for at, key, kind, theirs, ours in self.accepted
                        if at == index and is_verbose)
        yield from (f'    ! {key}: Docker {theirs!r}, Shoal {ours!r}' for key, (theirs, ours) in sorted(self.faults.items()))


def judge(steps, docker, shoal):
    """Judges as many steps as Shoal has outcomes."""
    verdict, history = Verdict([]), History()
    for index, (step, theirs, ours) in enumerate(zip(steps, docker, shoal)):
        verdict.steps.append(step)
        history.advance(step, theirs, ours)
        kinds = {key: history.explain(key) for key in sorted(theirs | ours)
                 if theirs.get(key) != ours.get(key) and history.is_comparable(key)}
        verdict.accepted += [(index, key, kind, theirs.get(key), ours.get(key)) for key, kind in kinds.items() if kind]
        verdict.faults = {key: (theirs.get(key), ours.get(key)) for key, kind in kinds.items() if not kind}
        verdict.tally.update(['fault'] if verdict.faults else set(kinds.values()) or ['equal'])
        if verdict.faults or history.is_rejected:
            break
    return verdict
