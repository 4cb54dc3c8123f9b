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
PARTS = {  # The group, the budget in minutes, the lane and the command.
    "x-good": ("gate", 1, "1", "echo 'record: 3 rows'; echo '2 passed, 0 failed'"),
    "x-mixed": ("gate", 1, "1", "echo FAILED: $PWD/file; echo more; test -e build-fixed; true"),
    "y-slow": ("rotating", 90, "1", SLOW),
    "y-slow-alone": ("rotating", 90, "alone", SLOW),
    "lane-1": ("rotating", 90, "1", "echo one | timeout 20 tee build-pipe"),
    "lane-2": ("rotating", 90, "2", "timeout 20 cat build-pipe"),
    "lane-alone": ("rotating", 90, "alone", "mkfifo build-pipe"),
    "seed": ("rotating", 90, "2", "echo record: $COMMIT_SEED"),
    "turn-a": ("rotating", 10, "alone", "true"),
    "turn-b": ("rotating", 10, "1", "false"),
    "turn-c": ("rotating", 10, "1", "true"),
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
            f"{name}\t{group}\t{minutes}\t{lane}\techo {name} >>build-runs; {command}\t-\n"
            for name, (group, minutes, lane, command) in PARTS.items()))
        (self.root / ".gitignore").write_text("/build*\n")
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("SHOAL_")}
        self.environment["TMPDIR"] = str(self.root / "build-tmp")
        (self.root / "build-tmp").mkdir()
        self.record = self.root / "build-release/release-tests/results.tsv"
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
        header, *rows = [line.split("\t") for line in self.record.read_text().splitlines()]
        return [" ".join(row[header.index(column)] for column in columns) for row in rows]

    def runs(self):
        return (self.root / "build-runs").read_text().split()

    def test_every_result_is_recorded(self):
        run = self.release("x-*")
        self.assertEqual((run.returncode, run.stdout.splitlines()[-3:]),
                         (1, ["failed: x-mixed", "    repeat: scripts/test release x-mixed", "1 passed, 1 failed"]))
        self.assertEqual(self.rows("part", "result", "detail"),
                         ["x-good passed 3 rows; 2 passed, 0 failed", "x-mixed failed FAILED: file"])
        self.assertEqual(set(self.rows("commit")), {self.first})
        self.assertRegex(self.release("--status").stdout, rf"(?s)x-mixed +failed +{self.first}.*y-slow +never-run")
        self.assertEqual(self.git("status", "--porcelain"), "")

    def test_the_lanes_run_side_by_side_after_the_other_parts(self):
        self.assertEqual(self.release("lane-*").stdout.splitlines()[-1], "3 passed, 0 failed")
        self.assertEqual(self.rows("result"), ["passed"] * 3)

    def test_the_summary_needs_the_whole_gate_in_one_run(self):
        self.release()
        self.assertEqual(self.rows("part", "result", "detail")[0], "gate failed x-mixed")
        (self.root / "build-fixed").touch()
        self.assertEqual(self.release("--resume").returncode, 0)
        self.assertEqual(self.runs(), ["x-good", "x-mixed", "x-mixed"])
        self.assertIn("has not passed", self.release("--summary").stderr)
        self.release()
        self.release("turn-a", "turn-b")
        self.assertRegex(self.release("--summary").stdout,
                         rf"(?s)`{self.first}` passed the 2 parts .*passed 1 of the 9 rotating parts.*: `turn-b`")

    def test_results_count_only_for_their_commit(self):
        (self.root / "build-fixed").touch()
        self.release()
        (self.root / "source.c").touch()
        self.release("--resume")
        self.assertEqual(self.rows("commit"), [self.first, self.first + "+", self.first + "+"])
        self.release()
        self.assertEqual(self.release("--summary").returncode, 1)
        second = self.commit()
        self.assertEqual(self.release("--summary").returncode, 1)
        self.release("seed")
        self.assertEqual(self.rows("commit", "detail")[-1], f"{second} {int(second[:7], 16)}")

    def test_rotation_gives_every_part_its_turn(self):
        for _ in range(3):
            self.assertIn("left out: y-slow, which needs 90 minutes", self.release("--rotate", "19").stderr)
        self.assertCountEqual(self.runs(), ["turn-a", "turn-b", "turn-c"])

    def test_rotation_starts_with_the_oldest_run(self):
        self.record.parent.mkdir(parents=True)
        self.record.write_text("part\tcommit\tdate\tduration_s\tresult\tdetail\n" + "".join(
            f"turn-{name}\t-\t{year}-01-01T00:00:00Z\t1\t{result}\t-\n"
            for name, year, result in [("a", 2002, "passed"), ("b", 2003, "interrupted"), ("c", 2001, "failed")]))
        for _ in range(3):
            self.release("--rotate", "10")
        self.assertEqual(self.runs(), ["turn-b", "turn-c", "turn-a"])

    def test_progress_names_the_running_part(self):
        os.mkfifo(self.root / "build-pipe")
        with subprocess.Popen([self.root / "tests/release/run", "lane-2"], env=self.environment | {"SHOAL_PROGRESS_S": "0"},
                              stdout=subprocess.PIPE, text=True) as run:
            self.assertTrue(any(line.startswith("... ") and "; lane-2" in line for line in run.stdout))
            (self.root / "build-pipe").write_text("done\n")
            self.assertIn("1 passed, 0 failed\n", run.stdout.readlines())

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
        self.assertFalse(self.record.exists())


if __name__ == "__main__":
    unittest.main()
