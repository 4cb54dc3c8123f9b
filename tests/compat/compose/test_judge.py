"""Tests the comparison itself."""
import re
import unittest
from pathlib import Path

import recordings
from accepted import DIVERGENCES, KINDS, MENTIONED
from generator import generate
from judge import Verdict, judge
from sequence import Model, parse, scripted
from shrink import shrink

ROOT = Path(__file__).resolve().parents[3]
RUNNING = {'p/web running': 1, 'p mentions': ' '.join(MENTIONED)}


def faults(steps, docker, shoal):
    """The two sides agree until the last step, after which they have these entries besides `RUNNING`."""
    sides = ([RUNNING] * (len(steps) - 1) + [{key: value for key, value in (RUNNING | last).items() if value}] for last in (docker, shoal))
    return set(judge(steps, *sides).faults)


class JudgeTest(unittest.TestCase):
    def test_the_documentation_lists_the_accepted_differences(self):
        page = (ROOT / 'docs/reference/compose-differences.md').read_text()
        tables = [re.findall(r'^\| `([a-z-]+)` \|', table, re.M) for table in page.split('| Name |')[1:]]
        self.assertCountEqual(sum(tables, []), KINDS.keys() | DIVERGENCES.keys())
        self.assertCountEqual(tables[0], MENTIONED)
        self.assertCountEqual(re.findall(r'^    \{"([a-z-]+)", ', (ROOT / 'src/cli/compose/docker_differences.c').read_text(), re.M), MENTIONED)
        self.assertLessEqual(len(page.splitlines()), 30)

    def test_only_a_service_without_a_policy_may_be_restarted(self):
        def after_exit(options, code, **shoal):
            return faults([f'service p web {options}; up p', f'exit p web {code}'], {'p/web running': None}, shoal)
        self.assertEqual(after_exit('', 1), set())
        self.assertEqual(after_exit('', 0), {'p/web running'})
        self.assertEqual(after_exit('restart=no', 1), {'p/web running'})
        self.assertEqual(after_exit('', 1, **{'p mentions': None}), {'p/web running'})

    def test_local_changes_must_arrive_with_a_command(self):
        start, sides = 'service p web mounts=./app; up p', ({'p/web file /app/a': '644 2'}, {'p/web file /app/a': '644 1'})
        self.assertEqual(faults([start, 'file p app/a 2'], *sides), set())
        self.assertEqual(faults([start, 'file p app/b 2'], *sides), {'p/web file /app/a'})
        for command in ('up p', 'restart p web'):
            self.assertEqual(faults([start, f'file p app/a 2; {command}'], *sides), {'p/web file /app/a'})

    def test_written_files_must_come_back_with_a_fetch(self):
        start, wrote = 'service p web mounts=./app; up p', {'p/web result 0': True, 'p/web+run wrote': True}
        sides = wrote | {'p local app/new': '644 2'}, wrote
        self.assertEqual(faults([start, 'write p web /app/new text=2'], *sides), set())
        self.assertEqual(faults([start, 'write p web /app/new text=2; fetch p web'], *sides), {'p local app/new'})
        self.assertEqual(faults([start, 'run p web write=/app/new,2'], *sides), {'p local app/new'})

    def test_no_entry_of_a_first_step_may_be_missing(self):
        for name, (steps, outcomes) in list(recordings.load(recordings.FILE).items())[:12]:
            for key in (key for key in outcomes[0] if not key.endswith(' local missing') and 'code=' not in steps[0]):
                ours = {other: value for other, value in (outcomes[0] | {'p mentions': RUNNING['p mentions']}).items() if other != key}
                self.assertIn(key, judge(steps, outcomes, [ours]).faults, name)

    def test_the_scripted_sequences_are_recorded(self):
        stored = recordings.load(recordings.FILE)
        self.assertEqual({name: steps for name, (steps, _) in stored.items() if not name.startswith('seed-')}, scripted())

    def test_generated_sequences_are_valid(self):
        for seed in range(100):
            self.assertEqual(generate(seed), generate(seed))
            Model().after(action for step in generate(seed) for action in parse(step))

    def test_shrinking_keeps_the_fault(self):
        def verdict(steps):
            return Verdict(steps, {'p/web running': (1, 0)} if re.search('alias=api.*stop p web', ' '.join(steps)) else {})
        steps = ['service p db; service p web port=1 alias=api needs=db:started; up p', 'restart p', 'stop p web']
        self.assertEqual(shrink(steps, lambda batch: list(map(verdict, batch))).steps, ['service p web alias=api', 'stop p web'])


if __name__ == '__main__':
    unittest.main()
