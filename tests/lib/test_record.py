"""Tests tests/release/run and its record, in a small repository whose parts are stand-ins."""

import itertools
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPIED = ["tests/release/run", "scripts/lib/common.sh", "tests/lib/results.sh", "tests/lib/record.sh"]
SCRIPTS = ["scripts/deps", "scripts/build-web-image"]
# The loop starts no process, because bash 5.2 can hang if a trapped SIGINT arrives just as it starts one.
SLOW = "trap 'exit 130' INT; echo >build-started; while :; do :; done"
PARTS = {
    "x-good": ("1", "echo 'record: 3 rows'; echo '2 passed, 0 failed'"),
    "x-mixed": ("1", "echo FAILED: $PWD/file; echo more; test -e build-fixed; true"),
    "y-slow": ("1", SLOW),
    "y-slow-alone": ("alone", SLOW),
    "lane-1": ("1", "echo one | timeout 20 tee build-pipe"),
    "lane-2": ("2", "timeout 20 cat build-pipe"),
    "lane-alone": ("alone", "mkfifo build-pipe"),
    "seed": ("extra", "echo record: $COMMIT_SEED"),
}


class Record(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in [*COPIED, *SCRIPTS]:
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        for name in COPIED:
            shutil.copy(ROOT / name, self.root / name)
        with open(self.root / "scripts/lib/common.sh", "a") as common:
            common.write("id() { echo 0; }\nninja() { :; }\nbuild_release() { :; }\n")
        for name in SCRIPTS:
            (self.root / name).write_text("#!/bin/sh\n")
            (self.root / name).chmod(0o755)
        (self.root / "tests/release/parts.tsv").write_text("header\n" + "".join(
            f"{name}\t1\t{lane}\techo {name} >>build-runs; {command}\t-\n" for name, (lane, command) in PARTS.items()))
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

    def release(self, *arguments):
        return subprocess.run([self.root / "tests/release/run", *arguments], env=self.environment, capture_output=True, text=True)

    def rows(self, *columns):
        header, *rows = [line.split("\t") for line in (self.root / "tests/release/results.tsv").read_text().splitlines()]
        return [" ".join(row[header.index(column)] for column in columns) for row in rows]

    def runs(self):
        return (self.root / "build-runs").read_text().split()

    def test_every_result_is_recorded(self):
        run = self.release("x-*")
        self.assertEqual((run.returncode, run.stdout.splitlines()[-1]), (1, "1 passed, 1 failed"))
        self.assertEqual(self.rows("part", "result", "detail"),
                         ["x-good passed 3 rows; 2 passed, 0 failed", "x-mixed failed FAILED: file"])
        self.assertEqual(set(self.rows("commit")), {self.first})
        status = self.release("--status")
        self.assertEqual(status.returncode, 1)
        self.assertRegex(status.stdout, rf"(?s)x-mixed +failed +{self.first}.*y-slow +never-run")

    def test_the_lanes_run_side_by_side_after_the_other_parts(self):
        self.assertEqual(self.release("lane-*").stdout.splitlines()[-1], "3 passed, 0 failed")
        self.assertEqual(self.rows("result"), ["passed"] * 3)

    def test_resume_repeats_only_what_did_not_pass(self):
        self.release("x-*")
        self.commit()  # Only the record has changed.
        (self.root / "build-fixed").touch()
        self.assertEqual(self.release("--resume", "x-*").returncode, 0)
        self.assertEqual(self.rows("part", "result"), ["x-good passed", "x-mixed passed"])
        self.assertEqual(self.runs(), ["x-good", "x-mixed", "x-mixed"])

    def test_committed_results_keep_the_commit_and_its_seeds(self):
        self.release("x-good")
        second = self.commit()
        self.release(f"--resume={second}", "x-good", "seed")
        self.assertEqual(self.runs(), ["x-good", "seed"])
        self.assertEqual(self.rows("commit", "detail")[1], f"{self.first} {int(self.first[:7], 16)}")
        self.assertEqual(subprocess.check_output([ROOT / "src/cmd/commit.sh", self.root], text=True)[:8], self.first)

    def test_resume_after_a_change_needs_a_commit(self):
        self.release("x-good")
        (self.root / "source.c").touch()
        second = self.commit()
        self.release(f"--resume={self.first}", "x-good")
        self.assertEqual(self.rows("commit"), [self.first])
        self.assertRegex(self.release("--status").stdout, "x-good +outdated")
        self.assertRegex(self.release(f"--status={self.first}").stdout, "x-good +passed")
        self.release("--resume", "x-good")
        self.assertEqual(self.rows("commit"), [second])

    def test_uncommitted_changes_are_marked_and_do_not_count(self):
        (self.root / "source.c").touch()
        self.release("x-good")
        self.release(f"--resume={self.first}", "x-good")
        self.assertEqual((self.rows("commit"), self.runs()), ([self.first + "+"], ["x-good"] * 2))

    def test_a_stopped_run_is_recorded(self):
        os.mkfifo(self.root / "build-started")
        for number, part in itertools.product([signal.SIGINT, signal.SIGKILL], ["y-slow", "y-slow-alone"]):
            run = subprocess.Popen([self.root / "tests/release/run", part, "x-good"], env=self.environment,
                                   start_new_session=True, stderr=subprocess.DEVNULL,
                                   preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
            (self.root / "build-started").read_text()
            os.killpg(run.pid, number)
            self.assertNotEqual(run.wait(), 0)
        self.assertEqual(self.rows("part", "result"), ["y-slow interrupted", "y-slow-alone interrupted"])

    def test_unknown_parts_are_rejected_before_anything_runs(self):
        self.assertIn("no part matches 'z'", self.release("x-good", "z").stderr)
        self.assertFalse((self.root / "tests/release/results.tsv").exists())


if __name__ == "__main__":
    unittest.main()
