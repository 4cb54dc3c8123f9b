"""Tests that the SBOM describes the static binary in $SHOAL_BINARY, and nothing else."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BINARY = Path(os.environ["SHOAL_BINARY"]).resolve()
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "scripts/lib"))
from debian_packages import owners


def run_sbom(binary, **env):
    return subprocess.run([ROOT / "scripts/release/sbom", binary], env=os.environ | env, capture_output=True, text=True, check=False)


def versions_in_sbom(binary, **env):
    return {component["name"]: component["version"] for component in json.loads(run_sbom(binary, **env).stdout)["components"]}


class Sbom(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_it_lists_what_the_binary_reports(self):
        printed = subprocess.check_output([BINARY, "version", "--client"], text=True).partition("\npackages:\n")[2]
        self.assertIn("libssl-dev", printed)
        self.assertEqual(versions_in_sbom(BINARY), dict(line.split() for line in printed.splitlines()))

    def test_the_packages_of_the_host_do_not_matter(self):
        (self.dir / "status").write_text("Package: libssl-dev\nVersion: 99\nArchitecture: all\nStatus: install ok installed\n")
        copy = shutil.copy(BINARY, self.dir)
        self.assertEqual(versions_in_sbom(copy, DPKG_ADMINDIR=str(self.dir)), versions_in_sbom(BINARY))

    def test_it_has_every_library_that_the_linker_used(self):
        names = re.findall(r"(?<!\S)(/\S+?\.a)\(|^LOAD (/usr/\S+\.o)$", BINARY.with_suffix(".map").read_text(), re.M)
        files = {Path(archive or start_file).resolve() for archive, start_file in names}
        packages = owners(files)
        self.assertGreater(len(files), 20)
        unowned = {file.name for file in files - packages.keys()}  # The compiler need not be Debian's.
        self.assertLessEqual(unowned, {"libgcc.a", "libgcc_eh.a"} if "libgcc" in versions_in_sbom(BINARY) else set())
        self.assertLessEqual({package.split()[0] for package in packages.values()}, versions_in_sbom(BINARY).keys())

    def test_it_has_every_library_of_the_dashboard(self):
        bundled = re.findall(r"^==== npm package (\S+)$", (ROOT / "src/dashboard/bundle/licenses").read_text(), re.M)
        versions = versions_in_sbom(BINARY)
        self.assertIn("preact", bundled)
        for name in bundled:
            self.assertRegex(versions.get(name, "missing"), r"^\d+\.\d+\.\d+$", f"pin {name} in src/dashboard/package.json")

    def test_another_program_is_rejected(self):
        result = run_sbom(sys.executable)
        self.assertEqual((result.returncode, result.stdout), (1, ""))
        self.assertIn("lists no Debian packages", result.stderr)


if not shutil.which("dpkg-query"):
    print("needs dpkg")
    sys.exit(77)
unittest.main()
