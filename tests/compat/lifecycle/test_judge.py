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
    """Judges the last step. The other arguments are the pods of w, or outcomes."""
    old_model, actions = Model().after(parse(';'.join(steps[:-1]))), parse(steps[-1])
    before, theirs, ours = (each if isinstance(each, dict) else {'w.pods': each} for each in (before, theirs, ours))
    sides = Side(before, theirs), Side(dict(reversed(before.items())), ours)  # The order must not matter.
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

    def test_only_kubernetes_may_ignore_a_priority(self):
        steps = ['cordon n3', 'create w pod on=n3 size=4 priority=polite', 'create b pod on=n3 size=4 priority=low', 'uncordon n3']
        pending = {'w.pods': '1//pending//', 'b.pods': '1//pending//'}
        high, low = ({**pending, key: '1//ready/n3/new'} for key in pending)
        self.assertEqual(faults(steps, pending, low, high), set())
        self.assertIn('w.pods', faults(steps, pending, high, low))

    def test_equal_placements_leave_no_choice(self):
        before = {'w.pods': '1//ready/n1/', 'b.pods': '1//ready/n2/'}
        self.assertIn('w.pods', faults(['create w pod size=1', 'create b pod', 'cordon n1'], before, before, {**before, 'w.pods': ''}))

    def test_only_new_pods_may_have_other_ordinals(self):
        steps = ['create w sts replicas=2 policy=Parallel on=n1 size=4', 'uncordon n1']
        first, second = '1/0/ready/n1/{} 1/1/pending//'.format, '1/0/pending// 1/1/ready/n1/new'
        self.assertEqual(faults(steps, '1/0/pending// 1/1/pending//', first('new'), second), set())
        self.assertIn('w.pods', faults(steps, first(''), first(''), second))

    def test_a_known_difference_excuses_only_its_step_and_no_bound(self):
        unequal = {'w.pods': 'Kubernetes has v1 ready; Shoal has v2 ready'}
        self.assertEqual([Verdict(['a', 'b'], faults=unequal).result(step) for step in (2, 1, None)], ['known', 'fault', 'fault'])
        self.assertEqual(Verdict(['a', 'b'], faults={**unequal, 'w.floor': 'the Ready pods fell to 0'}).result(2), 'fault')

    def test_the_generator_uses_every_verb(self):
        verbs = {action.verb for seed in range(60) for step in generate(seed) for action in parse(step)}
        self.assertLessEqual(NODE_VERBS | {'edit', 'undo', 'set', 'scale', 'kill', 'evict', 'delete'}, verbs)

    def test_shrinking_keeps_what_the_fault_needs(self):
        def judge_all(batch):
            return [Verdict(steps, faults={'w.pods': ''} if re.search('on=n2.*kill', str(steps)) else {}) for steps in batch]
        steps = ['create w deploy size=1', 'cordon n1', 'edit w v=2 on=n2 port=80', 'kill w', 'add n4', 'kill w']
        self.assertEqual(shrink(steps, judge_all).steps, ['create w deploy', 'edit w v=2 on=n2', 'kill w'])


unittest.main()
