"""Tests tests/release/run, its selection and its record, in a small repository whose parts are stand-ins."""

import itertools
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPIED = ["tests/release/run", "scripts/lib/common.sh", "tests/lib/results.sh", "tests/lib/record.sh",
          "tests/lib/parts.py", "scripts/checks/parts"]
SCRIPTS = ["scripts/deps", "scripts/build-web-image"]
# The loop starts no process, because bash 5.2 can hang if a trapped SIGINT arrives just as it starts one.
SLOW = "trap 'exit 130' INT; echo >build-started; while :; do :; done"
PARTS = {  # The budget in minutes, the lane and the command.
    "x-good": (1, "1", "echo 'record: 3 rows'; echo '2 passed, 0 failed'"),
    "x-mixed": (1, "1", "echo FAILED: $PWD/file; echo more; test -e build-fixed; true"),
    "y-slow": (90, "1", SLOW),
    "y-slow-alone": (90, "alone", SLOW),
    "lane-1": (90, "1", "echo one | timeout 20 tee build-pipe"),
    "lane-2": (90, "2", "timeout 20 cat build-pipe"),
    "lane-alone": (90, "alone", "mkfifo build-pipe"),
    "seed": (90, "2", "echo record: $COMMIT_SEED"),
    "api": (10, "alone", "tests/release/api"),
    "store": (20, "1", "true"),
    "store-long": (30, "2", "true"),
    "units": (40, "alone", "true"),
}
FILES = {
    "meson.build": "project('shoal', version: '1.0')\n",
    "docs/known-issues.md": "## Release tests\n",
    "docs/how-to/backup.md": "",
    "src/api/route.c": "", "src/api/README.md": "", "src/core/step.c": "", "src/core/store/object.c": "", "src/other/file.c": "",
    "tests/lib/client.sh": "request() { python3 tests/lib/client.py how-to/backup.md; }\n",
    "tests/lib/client.py": "import retries\n",
    "tests/lib/retries.py": "", "tests/lib/unused.sh": "",
    "tests/release/api": "#!/bin/bash\n# Unlike tests/lib/unused.sh.\nsource tests/lib/client.sh\n",
    "tests/release/paths.tsv": "paths\tparts\n*\tunits\nsrc/{api,core/*}\tapi\nsrc/core/store\tstore store-long\n"
                               "src/other\tx-good x-mixed y-slow y-slow-alone lane-1 lane-2 lane-alone seed\n",
}


class Record(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in [*COPIED, *SCRIPTS, *FILES]:
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        for name in COPIED:
            shutil.copy(ROOT / name, self.root / name)
        with open(self.root / "scripts/lib/common.sh", "a") as common:
            common.write("id() { echo 0; }\nninja() { :; }\nbuild_release() { :; }\n")
        for name, text in (dict.fromkeys(SCRIPTS, "#!/bin/sh\n") | FILES).items():
            (self.root / name).write_text(text)
            (self.root / name).chmod(0o755 if text.startswith("#!") else 0o644)
        (self.root / "tests/release/parts.tsv").write_text("part\tminutes\tlane\tcommand\twhat it checks\n" + "".join(
            f"{name}\t{minutes}\t{lane}\techo {name} >>build-runs; {command}\t-\n"
            for name, (minutes, lane, command) in PARTS.items()))
        (self.root / ".gitignore").write_text("/build*\n")
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("SHOAL_")}
        self.environment["TMPDIR"] = str(self.root / "build-tmp")
        (self.root / "build-tmp").mkdir()
        self.record = self.root / "build-release/release-tests/results.tsv"
        self.git("init", "--initial-branch=main")
        self.first = self.commit()

    def git(self, *arguments):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
        return subprocess.run(["git", *identity, *arguments], cwd=self.root, check=True, capture_output=True, text=True).stdout

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "-m", "change")
        return self.git("rev-parse", "--short=8", "HEAD").strip()

    def release(self, *arguments):
        return subprocess.run([self.root / "tests/release/run", *arguments], env=self.environment, capture_output=True, text=True)

    def rows(self, *columns):
        header, *rows = [line.split("\t") for line in self.record.read_text().splitlines()]
        return [" ".join(row[header.index(column)] for column in columns) for row in rows]

    def runs(self):
        return (self.root / "build-runs").read_text().split()

    def edit(self, name, old="", new="\n"):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text((path.read_text() if path.exists() else "").replace(old, new, 1))

    def planned(self, *arguments):
        run = self.release("--plan", *arguments)
        self.assertEqual((run.returncode, run.stderr), (0, ""))
        return [line.split()[0] for line in run.stdout.splitlines()[:-1]]

    def check(self):
        return subprocess.run([self.root / "scripts/checks/parts"], capture_output=True, text=True).stderr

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

    def test_a_change_selects_parts_by_its_paths(self):
        for name, expected in {
            "src/api/new/file.c": ["api"], "src/api/README.md": [], "src/apiary.c": [],
            "src/core/step.c": ["api"], "src/core/store/object.c": ["store", "store-long"],
            "tests/lib/retries.py": ["api"], "docs/how-to/backup.md": ["api"], "tests/lib/unused.sh": [],
        }.items():
            with self.subTest(name):
                self.edit(name)
                self.assertEqual(self.planned("--changed"), expected)
            self.commit()
        self.assertFalse(self.record.exists())

    def test_a_change_is_what_the_branch_has_done(self):
        self.git("branch", "topic")
        self.edit("src/other/file.c")
        self.commit()
        self.git("switch", "topic")
        self.git("mv", "src/core/store/object.c", "src/object.c")
        self.commit()
        self.assertEqual(self.planned("--changed"), ["store", "store-long"])
        self.edit("tests/release/parts.tsv", "$COMMIT_SEED", "1")
        self.assertEqual(self.planned("--changed", "HEAD"), ["seed"])
        self.assertNotEqual(self.release("--changed", "unknown").returncode, 0)

    def test_the_time_follows_from_the_lanes_and_from_earlier_runs(self):
        self.assertIn("Parts to run: 3, in about 40 min", self.release("api", "store*", "--plan").stdout)
        self.assertIn("Parts to run: 1, in about 30 min", self.release("store-long").stderr)
        self.assertIn("Parts to run: 3, in about 30 min", self.release("api", "store*", "--plan").stdout)

    def test_resuming_skips_passed_parts_until_their_inputs_change(self):
        selection = ["x-*", "api", "store", "units"]
        self.edit("src/api/route.c")
        self.release(*selection)
        self.assertEqual(set(self.rows("commit")), {self.first + "+"})
        self.assertEqual(self.planned("--changed"), ["api"])
        self.assertEqual(self.release("--changed", "--resume").returncode, 0)
        self.assertEqual(self.runs().count("api"), 1)
        self.edit("docs/known-issues.md")
        self.commit()
        self.assertEqual(self.planned("--resume", *selection), ["x-mixed"])
        self.assertNotIn("x-good", self.planned("--resume"))
        (self.root / "src/core/store/object.c").unlink()
        self.assertEqual(self.planned("--resume", *selection), ["x-mixed", "store", "units"])
        self.edit("tests/release/parts.tsv", "tests/release/api", "tests/release/api --long")
        self.assertEqual(self.planned("--resume", *selection), ["x-mixed", "api", "store", "units"])
        self.edit("meson.build", "1.0", "1.1")
        self.assertIn("x-good", self.planned("--resume", *selection))

    def test_a_result_of_another_binary_is_not_current(self):
        for name in ["SHOAL_BIN", "SHOAL_SIM", "SHOAL_CLIENT_BIN"]:
            with self.subTest(name):
                self.environment[name] = "/bin/true"
                self.release("store")
                del self.environment[name]
                self.assertEqual(self.planned("--resume", "store"), ["store"])

    def test_the_record_shows_skipped_tests(self):
        self.edit("tests/release/parts.tsv", "2 passed, 0 failed", "2 passed, 0 failed, 5 skipped")
        self.release("x-good")
        self.assertEqual(self.rows("detail"), ["3 rows; 2 passed, 0 failed, 5 skipped"])

    def test_the_helpers_of_a_mapped_test_are_inputs(self):
        self.edit("tests/cases/store.sh", new="source tests/lib/unused.sh\n")
        self.edit("tests/release/paths.tsv", "src/core/store", "src/core/store tests/cases")
        self.commit()
        self.edit("tests/lib/unused.sh")
        self.assertEqual(self.planned("--changed"), ["store", "store-long"])

    def test_saved_results_outlive_the_build_directory(self):
        self.release("x-*", "units")
        self.release("--save")
        second = self.commit()
        shutil.rmtree(self.root / "build-release")
        self.assertEqual(self.planned("--resume", "x-*", "units"), ["x-mixed"])
        (self.root / "build-fixed").touch()
        self.release("--resume", "x-*", "seed")
        self.assertIn(f"seed {int(second[:7], 16)}", self.rows("part", "detail"))
        with open(self.record, "a") as record:
            record.write("units\t-\t2999-01-01T00:00:00Z\t-\tinterrupted\t-\t-\n")
        self.release("--save")
        self.record = self.root / "tests/release/results.tsv"
        self.assertEqual(self.rows("part", "commit", "result"), [
            f"seed {second} passed", f"units {self.first} passed", f"x-good {self.first} passed", f"x-mixed {second} passed"])

    def test_the_summary_needs_a_current_result_of_every_part(self):
        table = self.root / "tests/release/parts.tsv"
        table.write_text("".join(table.read_text().splitlines(keepends=True)[:3]))
        self.assertIn("inputs: x-good x-mixed\n", self.release("--summary").stderr)
        self.release()
        self.assertIn("inputs: x-mixed\n", self.release("--summary").stderr)
        self.edit("docs/known-issues.md", "\n", "\n| `x-mixed` | It fails. |\n")
        self.assertRegex(self.release("--summary").stdout, rf"(?s)1.0 passed 1 of the 2 parts.*`{self.first}.*known.*`x-mixed`")
        self.edit("src/other/file.c")
        self.assertIn("inputs: x-good x-mixed\n", self.release("--summary").stderr)

    def test_the_check_finds_gaps_in_the_table_of_paths(self):
        self.assertEqual(self.check(), "")
        self.edit("src/core/new/file.c")
        self.edit("tests/release/paths.tsv", "{api,", "{api,gone,")
        self.edit("tests/release/paths.tsv", "store-long", "store-short")
        findings = self.check()
        for finding in ["in src/core/new selects no part", "src/gone matches no file", "store-short is not a part",
                        "no path selects store-long"]:
            self.assertIn(finding, findings)

    def test_progress_names_the_running_part(self):
        os.mkfifo(self.root / "build-pipe")
        with subprocess.Popen([self.root / "tests/release/run", "lane-2"], env=self.environment | {"SHOAL_PROGRESS_S": "0"},
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as run:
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
