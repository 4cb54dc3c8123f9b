"""Runs many sequences at once. They mostly wait."""
import itertools
import time

from judge import judge
from probes import Scanner
from sequence import parse
from session import Session

PATIENCE_S = 40  # How long Shoal may take to reach Docker's outcome after a command has returned.
RESTART_WAIT_S = 12  # Longer than Shoal's first backoff, so that a restart that should not happen is seen.


class Runner:
    def __init__(self, directory):
        self.directory, self.scanner, self.numbers = directory, Scanner(), itertools.count()

    def play(self, engine, steps, await_outcome):
        """Returns the outcomes, and what the commands of each step printed."""
        outcomes = []
        with Session(engine, self.scanner, self.directory, next(self.numbers), steps) as session:
            for step in steps:
                session.step(step)
                outcomes.append(await_outcome(session, outcomes))
            return outcomes, session.log

    def record(self, docker, steps):
        return self.play(docker, steps, lambda session, _: session.outcome())[0]

    def replay(self, shoal, steps, expected):
        def await_outcome(session, earlier):
            if any(action.verb == 'exit' for action in parse(steps[len(earlier)])):
                time.sleep(RESTART_WAIT_S)
            deadline = time.monotonic() + (0 if judge(steps, expected, earlier).faults else PATIENCE_S)
            for pause_s in itertools.count(0, 3):
                time.sleep(pause_s)
                is_last = time.monotonic() >= deadline
                outcome = session.outcome()
                if is_last or not judge(steps, expected, [*earlier, outcome]).faults:
                    return outcome
        return self.play(shoal, steps, await_outcome)
