"""Tests the comparison itself."""
import re
import unittest
from pathlib import Path

from accepted import KINDS
from generator import generate
from judge import Side, Step, Verdict, judge
from sequence import NODE_VERBS, Model, parse
from shrink import shrink


def faults(steps, before, theirs, ours):
    """Judges the last step. The other arguments are the pods of w."""
    old_model, actions = Model().after(parse(';'.join(steps[:-1]))), parse(steps[-1])
    sides = (Side({'w.pods': before}, {'w.pods': after}) for after in (theirs, ours))
    return set(judge(Step(old_model, old_model.after(actions), actions, *sides, {}, True))[0])


class JudgeTest(unittest.TestCase):
    def test_the_documentation_lists_the_accepted_differences(self):
        page = (Path(__file__).resolve().parents[3] / 'docs/reference/workload-differences.md').read_text()
        self.assertCountEqual(re.findall(r'^\| `([a-z-]+)` \|', page, re.M), KINDS)
        self.assertLessEqual(len(KINDS), 12)

    def test_only_eligible_nodes_are_a_free_choice(self):
        common = ['create w deploy', 'edit w v=2 notin=n1'], '1//ready/n1/', '2//ready/n2/new'
        self.assertEqual(faults(*common, '2//ready/n3/new'), set())
        self.assertEqual(faults(*common, '2//ready/n1/new'), {'w.eligibility'})
        self.assertIn('w.waiting', faults(*common, '2//pending//'))

    def test_an_accepted_difference_cannot_cost_ready_pods(self):
        steps = ['create w deploy replicas=2', 'edit w v=2 cpu=64000', 'kill w']
        two, one = '1//ready/n1/ 1//ready/n2/ 2//pending//', '1//ready/n1/ 2//pending// 2//pending//'
        self.assertEqual(faults(steps, two, one, two), set())
        self.assertEqual(faults(steps, two, two, one), {'w.pods'})

    def test_the_generator_uses_every_verb(self):
        verbs = {action.verb for seed in range(60) for step in generate(seed) for action in parse(step)}
        self.assertLessEqual(NODE_VERBS | {'edit', 'undo', 'set', 'scale', 'kill', 'evict', 'delete'}, verbs)

    def test_shrinking_keeps_what_the_fault_needs(self):
        def judge_all(batch):
            return [Verdict(steps, faults={'w.pods': ''} if re.search('on=n2.*kill', str(steps)) else {}) for steps in batch]
        steps = ['create w deploy size=1', 'cordon n1', 'edit w v=2 on=n2 port=80', 'kill w', 'add n4', 'kill w']
        self.assertEqual(shrink(steps, judge_all).steps, ['create w deploy', 'edit w v=2 on=n2', 'kill w'])


unittest.main()
