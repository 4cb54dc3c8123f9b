"""Tests scripts/checks/order on a small source tree."""

import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
README = "# agent\n\n## Order\n\n| Parts | Role |\n|---|---|\n| `top.c`, `middle/` | Not `this` |\n| `low/` | |\n\n## Files\n"


def define(name, body=""):
    return f"int {name}(void)\n{{\n    {body}\n}}\n"


class CheckOrder(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write("scripts/checks/order.allow", "")
        shutil.copy(ROOT / "scripts/checks/order", self.root / "scripts/checks")
        self.write("src/README.md", "| `core/step` | |\n| `core/store` | |\n")
        self.write("src/core/step/step.c", define("step", "store();"))
        self.write("src/core/store/store.c", define("store"))
        self.write("src/agent/README.md", README)
        self.write("src/agent/top.c", define("top", "middle();") + "const struct table table = {0};\n")
        self.write("src/agent/middle/middle.c", define("middle"))
        self.write("src/agent/low/low.c", define("low"))

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def run_check(self, *arguments):
        return subprocess.run([self.root / "scripts/checks/order", *arguments], capture_output=True, text=True)

    def assert_passes(self, *arguments):
        result = self.run_check(*arguments)
        self.assertEqual((result.returncode, result.stdout + result.stderr), (0, ""))

    def assert_fails(self, finding, *arguments):
        result = self.run_check(*arguments)
        self.assertEqual(result.returncode, 1)
        self.assertIn(finding, result.stdout)

    def test_upward_uses_fail(self):
        self.write("src/agent/shared.h", "#define MACRO() top()\nstatic inline " + define("helper", "MACRO();"))
        for text in (define("low", "top();"), define("low", "start(top);"), define("low", "return &table;"),
                     define("low", "helper();"), "static const struct row rows[] = {\n    {.run = top},\n};\n"):
            with self.subTest(text):
                self.write("src/agent/low/low.c", text)
                self.assert_fails("of src/agent/top.c, which is above it")

    def test_other_uses_of_a_name_pass(self):
        for text in (define("low", 'print("top()"); /* top() */'), define("low", "a->top(b.top);"),
                     define("low", "int top = 1; use(top);"), "static " + define("top") + define("low", "top();")):
            with self.subTest(text):
                self.write("src/agent/low/low.c", text)
                self.assert_passes()

    def test_modules_of_the_core_have_an_order(self):
        self.write("src/core/store/more.c", define("more", "step();"))
        self.assert_fails("src/core/store/more.c: uses step")

    def test_other_layers_need_no_order_but_have_no_cycles(self):
        self.write("src/node/disk/a.c", define("a", "b();"))
        self.write("src/node/disk/b.c", define("b"))
        self.assert_passes()
        self.write("src/node/disk/b.c", define("b", "a();"))
        self.assert_fails("new in a cycle of 2 files")

    def test_order_covers_exactly_the_files(self):
        self.write("src/agent/new/new.c", define("new"))
        self.assert_fails("src/agent/new/new.c: has no place")
        (self.root / "src/agent/low/low.c").unlink()
        self.assert_fails("src/agent/low: is in the order of src/agent, but has no C file")
        self.write("src/core/store/sync/sync.c", define("sync"))
        self.assert_fails('src/core/store/README.md: has no section "## Order"')

    def test_levels_order_the_files_of_topics(self):
        self.write("src/core/store/README.md", "## Order\n\n| One level | Role |\n|---|---|\n"
                   "| `store.c`, `jobs/`, `queue/` | |\n| `jobs/{policy,record}.c` | |\n")
        for path, body in (("jobs/job", "enqueue();"), ("queue/enqueue", "policy(); cron();"), ("jobs/cron", ""),
                           ("jobs/policy", "record();"), ("jobs/record", "")):
            self.write(f"src/core/store/{path}.c", define(path.partition("/")[2], body))
        self.assert_passes()
        self.write("src/core/store/jobs/record.c", define("record", "cron();"))
        self.assert_fails("jobs/record.c: uses cron of src/core/store/jobs/cron.c, which is above it")
        (self.root / "src/core/store/jobs/record.c").unlink()
        self.assert_fails("jobs/record.c: is in the order of src/core/store, but has no C file")
        self.write("src/core/store/jobs/record.c", define("record"))
        self.write("src/core/store/jobs/cron.c", define("cron", "job();"))
        self.assert_fails("new in a cycle of 3 files")

    def test_listed_call_must_exist(self):
        self.write("src/agent/low/low.c", define("low", "top();"))
        self.assert_passes("--reset")
        self.write("src/agent/low/low.c", define("low", "middle();"))
        self.assert_fails("no longer calls top")
        self.assert_fails("uses middle", "--shrink")
        self.write("src/agent/low/low.c", define("low"))
        self.assert_passes()

    def test_listed_cycle_may_only_shrink(self):
        self.write("src/agent/low/a.c", define("a", "b();"))
        self.write("src/agent/low/b.c", define("b", "a();"))
        self.assert_fails("new in a cycle of 2 files")
        self.assert_passes("--reset")
        self.write("src/agent/low/b.c", define("b", "c();"))
        self.write("src/agent/low/c.c", define("c", "a();"))
        self.assert_fails("new in a cycle of 3 files: src/agent/low/c.c;")
        self.assertIn("cycle of 3 files (agent/low 3), closed by", self.run_check("--report").stdout)
        self.assert_passes("--reset")
        self.write("src/agent/low/b.c", define("b", "a();"))
        self.assert_fails("has become smaller")
        self.assert_passes("--shrink")
        self.write("src/agent/low/b.c", define("b", "c();"))
        self.assert_fails("new in a cycle of 3 files", "--shrink")


if __name__ == "__main__":
    unittest.main()
