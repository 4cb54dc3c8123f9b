"""Runs a program that calls unittest.main(). If SHOAL_TEST_SEED is a number, it selects a random order of the tests.

    run_unittest.py PROGRAM [ARGUMENT...]

Rejects fixtures of classes and modules, because their state passes from one test to the next.
"""

import os
import random
import runpy
import sys
import unittest

SEED = os.environ.get("SHOAL_TEST_SEED")


def make_suite(tests=()):
    """The loader calls this for the tests of each class, and then for the classes."""
    tests = list(tests)
    for test in tests:
        if isinstance(test, unittest.TestCase) and (test.setUpClass.__func__ is not unittest.TestCase.setUpClass.__func__
                                                    or hasattr(sys.modules[test.__module__], "setUpModule")):
            sys.exit(f"{test.id()}: tests must not share a fixture; use setUp()")
    if SEED:
        random.Random(int(SEED)).shuffle(tests)
    return unittest.TestSuite(tests)


unittest.defaultTestLoader.suiteClass = make_suite
if SEED:
    print(f"SHOAL_TEST_SEED={SEED}", file=sys.stderr)
del sys.argv[0]
sys.path[0] = os.path.dirname(os.path.realpath(sys.argv[0]))
runpy.run_path(sys.argv[0], run_name="__main__")
