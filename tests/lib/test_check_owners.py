"""Tests scripts/checks/owners on a small source tree."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

CHECK = "scripts/checks/owners"
TREE = {
    CHECK: (pathlib.Path(__file__).resolve().parents[2] / CHECK).read_text(),
    "src/agent/agent_internal.h": "struct agent {\n    int loop;\n    /* Private from here on. */\n    int keys, more;\n};\n",
    "src/agent/keys/keys.c": "use(agent->loop, agent->keys);",
    "src/core/controllers/control_internal.h": "/* Private from here on. */\nint leases;\n};\n",
    "src/core/controllers/leases/leases.c": "use(ctx->control->leases);",
    "src/core/controllers/state/workloads.h": "struct control_workload {\n    /* ---- Written by pods/ */\n    bool has_ended;\n};\n",
    "src/core/step/core_internal.h": "/* Private from here on. */\nint acks;\n};\n",
    "src/core/step/writes/acks.c": "use(core->acks);",
}
CASES = [
    ("../core/controllers/control.c", "use(control->leases);", ""),
    ("../core/controllers/pods/start.c", "use(ctx->control->leases);", "leases is private"),
    ("../core/controllers/pods/start.c", "workload->has_ended = true;", ""),
    ("../core/controllers/jobs/job.c", "use(workload->has_ended == true);", ""),
    ("../core/controllers/jobs/job.c", "workload->has_ended = true;", "only pods/ may write"),
    ("../core/step/receive.c", "use(core->acks);", "acks is private"),
    ("keys/ring/ring.c", '#include "keys/keys_internal.h"\nuse(agent->keys);', ""),
    ("pods/pods.h", '#include "agent_internal.h"\nuse(agent->loop); /* agent->keys */', ""),
    ("pods/pods.c", "use(pod->agent->keys);", "keys is private"),
    ("agent.c", "use(((const struct agent *)timer->data)->keys);", "keys is private"),
    ("pods/pods.c", "struct agent *self = user;", "rename self"),
    ("pods/pods.c", '#include "keys/keys_internal.h"', "private to another subsystem"),
    ("keys/keys.h", '#include "keys_internal.h"', "exposes"),
]


class CheckOwners(unittest.TestCase):
    def test_cases(self):
        for added, code, finding in CASES:
            with self.subTest(code), tempfile.TemporaryDirectory() as root:
                for name, text in (TREE | {f"src/agent/{added}": code}).items():
                    pathlib.Path(root, name).parent.mkdir(parents=True, exist_ok=True)
                    pathlib.Path(root, name).write_text(text)
                result = subprocess.run([sys.executable, f"{root}/{CHECK}"], capture_output=True, text=True)
                self.assertEqual((result.returncode, result.stderr), (bool(finding), ""))
                self.assertIn(finding, result.stdout)


if __name__ == "__main__":
    unittest.main()
