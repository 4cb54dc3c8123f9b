"""Compares the outcomes of each step on Shoal with those on Kubernetes."""
from collections import Counter, namedtuple
from dataclasses import dataclass, field

import bounds
from accepted import REJECTIONS, explain
from runner import Runner, pods_of
from sequence import ZONES, Model, parse
from shoal import Crash

PATIENCE_SECONDS = 30  # How much longer Shoal gets if its outcome differs.
SILENCE_SECONDS = 300  # The same after the loss of a node: Kubernetes is told of it, and Shoal waits for it to return.
UNEQUAL = 'Kubernetes has'  # Begins the message of every fault that is not a broken bound or a crash.

Side = namedtuple('Side', 'before after')
# `causes` says, by object, why the pods of the two sides differed before the step. A scripted sequence is written so that
# its outcome does not depend on how pods are packed. `stable` has the template of each object's last finished rollout on Shoal.
Step = namedtuple('Step', 'old_model model actions kubernetes shoal causes is_generated stable', defaults=[{}])


def summarize(pods, place):
    words = Counter(' '.join(filter(None, (pod.ordinal and f'#{pod.ordinal}', f'v{pod.v}', pod.state, place(pod)))) for pod in pods)
    return ', '.join(word if count == 1 else f'{count} x {word}' for word, count in sorted(words.items())) or 'none'


def comparable(step, name, outcome):
    """Returns the fields of one object that must be equal."""
    by = next((action.name for action in step.actions if action.verb == 'compare'), None)
    pods = pods_of(outcome, name)
    fields = {key.partition('.')[2]: value for key, value in outcome.items() if key.startswith(name + '.')}
    return {**fields, 'low': 0, 'high': 0, 'started': sum(bool(pod.new) for pod in pods),
            'pods': summarize(pods, lambda pod: {'node': pod.node, 'zone': ZONES.get(pod.node)}.get(by))}


def judge(step):
    """Returns the faults by NAME.FIELD, the reasons for all other differences, and the next step's causes."""
    faults, reasons, causes = {}, set(), {}
    for name in sorted({key.partition('.')[0] for key in (*step.kubernetes.after, *step.shoal.after)}, reverse=True):
        theirs, ours = (comparable(step, name, side.after) for side in (step.kubernetes, step.shoal))
        different = [key for key in sorted({*theirs, *ours}) if theirs.get(key) != ours.get(key)]
        for key in different:
            reason = explain(step, name, key, causes)
            if reason is None:
                faults[f'{name}.{key}'] = f'{UNEQUAL} {theirs.get(key, 0)}; Shoal has {ours.get(key, 0)}'
                continue
            reasons.add(reason)
            if key in ('pods', 'desired', 'failed'):
                causes[name] = reason
            elif key == 'Progressing':
                causes[f'{name}.{key}'] = reason
        for bound, message in bounds.violations(step.model, name, step.actions, *step.shoal).items():
            if bound not in bounds.violations(step.model, name, step.actions, *step.kubernetes):
                faults[f'{name}.{bound}'] = message
    return {} if reasons & REJECTIONS else faults, reasons, causes


@dataclass
class Verdict:
    steps: list = field(default_factory=list)  # Up to the first one with faults.
    results: list = field(default_factory=list)  # Both outcomes, and notes.
    faults: dict = field(default_factory=dict)
    tally: Counter = field(default_factory=Counter)

    def result(self, known_step):
        """`known_step` is the number of a step that may differ, or None."""
        if not self.faults:
            return 'agreement'
        is_harmless = all(message.startswith(UNEQUAL) for message in self.faults.values())
        return 'known' if is_harmless and len(self.steps) == known_step else 'fault'

    def summary(self):
        return f'step {len(self.steps)} ({self.steps[-1]}) differs in {", ".join(self.faults)}' if self.faults else 'agrees'

    def lines(self, verbose):
        for number, (text, (theirs, ours, notes)) in enumerate(zip(self.steps, self.results), 1):
            yield f'  {number:2} {text}' + ''.join(f'  [{note}]' for note in notes)
            for app in sorted({pod.app for pod in pods_of({**theirs, **ours})}) if verbose or number >= len(self.steps) - 1 else []:
                for title, outcome in ('Kubernetes', theirs), ('Shoal', ours):
                    yield f'       {app} {title:10}  ' + summarize(pods_of(outcome, app), lambda pod: pod.node + '*' * bool(pod.new))
        yield from (f'  !  {key}: {message}' for key, message in self.faults.items())


def run_step(runner, text, expected, last):
    ours = runner.run(text)
    step = last._replace(old_model=last.model, model=runner.model, actions=parse(text),
                         kubernetes=Side(last.kubernetes.after, expected), shoal=Side(last.shoal.after, ours))
    faults, reasons, causes = judge(step)
    for seconds in [PATIENCE_SECONDS] + [SILENCE_SECONDS for action in step.actions if action.verb == 'lose']:
        if faults:
            runner.cluster.wait(seconds)
            step = step._replace(shoal=Side(last.shoal.after, runner.settle()))
            faults, reasons, causes = judge(step)
    stable = {name: item.template['v'] for name, item in step.model.objects.items()
              if {(pod.v, pod.state) for pod in pods_of(step.shoal.after, name)} == {(item.template['v'], 'ready')}}
    return step._replace(causes=causes, stable={**step.stable, **stable}), faults, reasons


def replay(shoal, name, steps, outcomes):
    shoal.reset()
    runner, verdict, step = Runner(shoal, steps), Verdict(), Step(None, Model(), [], Side({}, {}), Side({}, {}), {}, name.startswith('seed-'))
    for text, expected in zip(steps, outcomes):
        try:
            step, verdict.faults, reasons = run_step(runner, text, expected, step)
        except Crash as error:
            verdict.faults, reasons = {'step.crash': str(error)}, []
        verdict.steps.append(text)
        verdict.results.append((expected, step.shoal.after, [*sorted(reasons), *{f'{code} {why}' for code, why in runner.errors}]))
        if verdict.faults:
            break
        verdict.tally.update(reasons or ['equal'])
        if reasons & REJECTIONS:
            break
    return verdict
