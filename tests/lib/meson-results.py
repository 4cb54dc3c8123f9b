#!/usr/bin/env python3
"""meson-results.py TESTLOG.json RESULTS: writes lines of "passed|failed|skipped COUNT NAME", and prints each failure.

The output of a failed test also goes to the file RESULTS.NAME, with "-" in place of "/".
A program that uses Check counts once per check, and any other program counts once. Exits 1 if no test ran.
"""

import json
import re
import sys

CHECKS = re.compile(r"^\d+%: Checks: (\d+), Failures: (\d+), Errors: (\d+)", re.MULTILINE)
LEFT_OUT = re.compile(r"^left out: (.*)", re.MULTILINE)  # See privileges.h.


def name_of(test):
    """Removes the suite, which Meson puts before the name."""
    return test["name"].split(" / ")[-1]


def results_of(test):
    name, output, is_ok = name_of(test), test.get("stdout", ""), test["result"] == "OK"
    if test["result"] == "SKIP":
        yield f"skipped 1 {name}"
        return
    yield from (f"skipped 1 {name}: {what}" for what in sorted(set(LEFT_OUT.findall(output))))
    counts = [[int(number) for number in line] for line in CHECKS.findall(output)]
    failed = sum(failures + errors for _, failures, errors in counts)
    passed = sum(checks for checks, _, _ in counts) - failed if counts else int(is_ok)
    if passed:
        yield f"passed {passed} {name}"
    if failed or not is_ok:
        yield f"failed {failed or 1} {name}"
        lines = output.splitlines()[-40:] + test.get("stderr", "").splitlines()[-40:]
        print(f"not ok {name}: {test['result']}", *lines, sep="\n    ")
        with open(f"{sys.argv[2]}.{name.replace('/', '-')}", "w", encoding="utf-8") as excerpt:
            print(*lines, test["result"], sep="\n", file=excerpt)


with open(sys.argv[1], encoding="utf-8") as log, open(sys.argv[2], "w", encoding="utf-8") as results:
    tests = sorted(map(json.loads, log), key=lambda test: -test["duration"])
    results.writelines(line + "\n" for test in tests for line in results_of(test))
print(f"{len(tests)} programs; the slowest:", ", ".join(f"{name_of(test)} {test['duration']:.0f} s" for test in tests[:4]))
sys.exit(0 if tests else 1)
