"""Tests the conformance harness with a script in place of the suite."""
import contextlib
import io
import os
import re
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import expectations
import run
import suite

# Runs the selected cases in a fixed order. The name of a case says what it does.
FAKE_SUITE = r'''#!/bin/sh
case "$*" in *broken*) exit 1 ;; esac
echo 'Cluster IP family: ipv4'
for name in passes skips fails crashes hangs follows; do
    case "$*" in *$name*) echo "$name" ;; *) continue ;; esac
    case $name in
    fails) printf 'FAIL: wrong\n answer\n\nFull Stack Trace\n{"msg":"FAILED fails","total":1}\n' ;;
    skips) printf 'S [SKIPPING] [1 seconds]\nfile.go:1\n\n  no class\n\n  file.go:2\n------------------------------\n' ;;
    crashes) exit 2 ;;
    hangs) exec sleep 60 ;;
    *) echo "{\"msg\":\"PASSED  $name \",\"total\":1}" ;;
    esac
done
'''


class Process(suite.Process):
    def _is_overdue(self):
        """Lets the time limit pass for the case that hangs."""
        if 'hangs' in self.text:
            self.since -= suite.LIMIT_S
        return super()._is_overdue()


class Harness(unittest.TestCase):
    def run_fake(self, *names):
        with tempfile.TemporaryDirectory() as cache, mock.patch.object(suite, 'Process', Process):
            program = Path(cache, 'bin/e2e.test')
            program.parent.mkdir()
            program.write_text(FAKE_SUITE)
            program.chmod(0o755)
            return list(suite.run(Path(cache), suite.Access('kubeconfig'), names))

    def test_every_case_gets_one_result(self):
        results = self.run_fake('follows', 'hangs', 'crashes', 'fails', 'skips', 'passes', 'unknown')
        self.assertEqual([(result.name, result.outcome) for result in results],
                         [('passes', 'pass'), ('skips', 'skip'), ('fails', 'fail'), ('crashes', 'fail'),
                          ('hangs', 'timeout'), ('follows', 'pass'), ('unknown', 'error')])
        self.assertEqual([result.cause() for result in results[1:3]], ['no class', 'wrong answer (after: fails)'])

    def test_a_suite_that_does_not_start_is_no_expected_failure(self):
        self.assertEqual([result.outcome for result in self.run_fake('broken', 'passes')], ['error', 'error'])

    def test_verdicts(self):
        def accepted(pattern, reason='listed'):
            expected = pattern and expectations.Expected(reason, re.compile(pattern))
            return {outcome for outcome in ('pass', 'fail', 'timeout', 'error')
                    if expectations.objection(suite.Result('a case', outcome, 1, 'a step\nno token'), expected) is None}

        self.assertEqual(accepted(None), {'pass'})
        self.assertEqual(accepted('no tok.n'), {'fail', 'timeout'})
        self.assertEqual(accepted('no quota'), set())
        self.assertEqual(accepted('no quota', 'intermittent-listed'), {'pass'})
        self.assertEqual(accepted('a step'), set())  # The rest of the log does not count.

    def test_a_listed_case_that_fails_for_another_reason_is_reported(self):
        failed, = self.run_fake('fails')
        for pattern, objections in ('wrong answer', 0), ('no token', 1):
            report = run.Report({'fails': expectations.Expected('listed', re.compile(pattern))}, None)
            with mock.patch.dict(os.environ, SHOAL_RESULTS=os.devnull), contextlib.redirect_stdout(io.StringIO()):
                report.add(failed)
            self.assertEqual(report.objections, objections)

    def test_the_list_is_valid(self):
        expectations.load(expectations.LIST)
        self.assertLessEqual(set(expectations.load(expectations.WIDER_LIST)), set(run.read_names(run.WIDER_CASES)))
        document = '\n| `listed` | text |'
        self.assertEqual(expectations.parse('# comment\nlisted\ta case\tcause\n', document),
                         {'a case': ('listed', re.compile('cause'))})
        for text in ('unknown\ta case\tcause', 'listed a case cause', 'listed\ta case\tcause\nlisted\ta case\tcause',
                     'listed\ta case', 'listed\ta case\t', 'listed\ta case\t(', 'listed\ta case\t.*',
                     'listed\ta case\ttimed out'):
            self.assertRaises(ValueError, expectations.parse, text, document)


if __name__ == '__main__':
    unittest.main()
