"""Tests scripts/nightly and its record, in a small repository whose parts are stand-ins."""

import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPIED = ["scripts/nightly", "scripts/lib/common.sh", "scripts/lib/packages.sh", "tests/lib/results.sh",
          "tests/lib/record.sh", "tests/lib/builds.sh"]
SCRIPTS = {
    "scripts/deps": "",
    "scripts/build-web-image": "",
    "tests/release/x-good": "echo 'record: 3 rows'; echo '2 passed, 0 failed'",
    "tests/release/x-mixed": "test -e build-fixed",
    "tests/release/x-upgrade": "exit 77",
    "tests/release/y-slow": "trap 'exit 130' INT; echo >build-started; while sleep 0.05; do :; done",
}


class Record(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in [*COPIED, *SCRIPTS]:
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        for name in COPIED:
            shutil.copy(ROOT / name, self.root / name)
        with open(self.root / "scripts/lib/common.sh", "a") as common:
            common.write("need_root() { :; }\nbuild_release() { :; }\n")
        for name, text in SCRIPTS.items():
            (self.root / name).write_text(f"#!/bin/sh\n{text}\n")
            (self.root / name).chmod(0o755)
        (self.root / ".gitignore").write_text("/build*\n")
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("SHOAL_")}
        self.environment["TMPDIR"] = str(self.root / "build-tmp")
        (self.root / "build-tmp").mkdir()
        self.git("init")
        self.first = self.commit()

    def git(self, *arguments):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
        return subprocess.run(["git", *identity, *arguments], cwd=self.root, check=True, capture_output=True, text=True).stdout

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "-m", "change")
        return self.git("rev-parse", "--short=8", "HEAD").strip()

    def nightly(self, *arguments):
        return subprocess.run([self.root / "scripts/nightly", *arguments], env=self.environment, capture_output=True, text=True)

    def rows(self, *columns):
        header, *rows = [line.split("\t") for line in (self.root / "tests/release/results.tsv").read_text().splitlines()]
        return [" ".join(row[header.index(column)] for column in columns) for row in rows]

    def test_every_result_is_recorded(self):
        run = self.nightly("x-*")
        self.assertEqual((run.returncode, run.stdout.splitlines()[-1]), (1, "1 passed, 1 failed"))
        self.assertEqual(self.rows("part", "result", "detail"),
                         ["x-good passed 3 rows; 2 passed, 0 failed", "x-mixed failed -", "x-upgrade needs-release -"])
        self.assertEqual(set(self.rows("commit")), {self.first})
        status = self.nightly("--status")
        self.assertEqual(status.returncode, 1)
        self.assertRegex(status.stdout, rf"(?s)x-mixed +failed +{self.first}.*y-slow +never run +\n")

    def test_a_part_that_needs_a_release_is_not_a_failure(self):
        self.assertEqual(self.nightly("x-upgrade").returncode, 0)

    def test_resume_repeats_only_what_did_not_pass(self):
        self.nightly("x-*")
        self.commit()  # Only the record has changed.
        (self.root / "build-fixed").touch()
        self.assertEqual(self.nightly("--resume", "x-*").returncode, 0)
        self.assertEqual(self.rows("part", "result")[1:], ["x-mixed failed", "x-upgrade needs-release", "x-mixed passed"])

    def test_resume_after_a_change_needs_a_commit(self):
        self.nightly("x-good")
        (self.root / "source.c").touch()
        second = self.commit()
        self.nightly(f"--resume={self.first}", "x-good")
        self.assertEqual(self.rows("commit"), [self.first])
        self.nightly("--resume", "x-good")
        self.assertEqual(self.rows("commit"), [self.first, second])

    def test_uncommitted_changes_are_marked_and_do_not_count(self):
        (self.root / "source.c").touch()
        self.nightly("x-good")
        self.nightly(f"--resume={self.first}", "x-good")
        self.assertEqual(self.rows("commit"), [self.first + "+"] * 2)

    def test_a_stopped_run_is_recorded(self):
        os.mkfifo(self.root / "build-started")
        for number in [signal.SIGINT, signal.SIGKILL]:
            run = subprocess.Popen([self.root / "scripts/nightly", "y-slow", "x-good"], env=self.environment,
                                   start_new_session=True, stderr=subprocess.DEVNULL,
                                   preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
            (self.root / "build-started").read_text()
            os.killpg(run.pid, number)
            self.assertNotEqual(run.wait(), 0)
        self.assertEqual(self.rows("part", "result"), ["y-slow interrupted"] * 2)

    def test_unknown_parts_are_rejected_before_anything_runs(self):
        self.assertIn("no part matches 'z'", self.nightly("x-good", "z").stderr)
        self.assertFalse((self.root / "tests/release/results.tsv").exists())


if __name__ == "__main__":
    unittest.main()
