"""Tests how the scripts treat outdated libraries, with the real apt and dpkg on a private database and repository."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
OLD, NEW = "3.0.19-1", "3.0.19-1+deb12u1"


def stanza(name, version, rest):
    return f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: none\nDescription: none\n{rest}\n\n"


class Libraries(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.env = {
            "PATH": f"{self.dir}/bin:{os.environ['PATH']}",
            "APT_CONFIG": f"{self.dir}/apt.conf",
            "DPKG_ADMINDIR": f"{self.dir}/var/lib/dpkg",
            "SHOAL_CACHE": f"{self.dir}/cache",
            "SHOAL_BUILD_RELEASE": f"{self.dir}/build",
        }
        self.write("apt.conf", f'Dir "{self.dir}"; APT::Get {{ Simulate true; Show-User-Simulation-Note false; }}; APT::Sandbox::User root;')
        self.write("etc/apt/sources.list", f"deb [trusted=yes] copy:{self.dir}/repository ./")
        for name in ["var/lib/apt/lists/partial", "var/cache/apt/archives/partial", "etc/apt/apt.conf.d", "etc/apt/preferences.d"]:
            (self.dir / name).mkdir(parents=True)
        self.write("bin/sudo", '#!/bin/sh\n[ "$1" != -n ] || shift\nexec "$@"').chmod(0o755)
        self.write("bin/meson", '#!/bin/sh\necho the build began; exit 1').chmod(0o755)
        self.names = self.run_shell("scripts/deps list").split() + ["dpkg-dev", "git"]
        self.install(OLD)
        self.publish("Debian-Security")

    def write(self, name, text):
        path = self.dir / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text + "\n")
        return path

    def install(self, ssl_version):
        versions = dict.fromkeys(self.names, OLD) | {"libssl-dev": ssl_version}
        self.write("var/lib/dpkg/status", "".join(stanza(*item, "Status: install ok installed") for item in versions.items()))

    def publish(self, label):
        self.write("repository/Packages", "".join(stanza(name, NEW, "Filename: a.deb\nSize: 1") for name in ["libssl-dev", "gcc"]))
        self.write("repository/Release", f"Label: {label}\nDate: Sat, 01 Jan 2000 00:00:00 UTC")

    def run_shell(self, command, status=0):
        result = subprocess.run(["bash", "-ec", command], cwd=ROOT, env=self.env, text=True, check=False,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(result.returncode, status, result.stdout)
        return result.stdout

    def test_builds_only_warn(self):
        self.assertIn(f"libssl-dev {OLD} -> {NEW}", self.run_shell("apt-get update; scripts/deps build"))
        self.assertRegex(self.run_shell("source scripts/lib/common.sh; build_release", 1), "(?s)libssl-dev.*the build began")
        self.assertFalse((self.dir / "cache/apt.log").exists())

    def test_only_libraries_are_upgraded(self):
        for command in ["scripts/deps --upgrade build", "SHOAL_UPGRADE=1 scripts/deps build"]:
            self.assertIn("upgrading libssl-dev\n", self.run_shell(command))
            self.assertIn("\n1 upgraded", (self.dir / "cache/apt.log").read_text())

    def test_packaging_needs_current_libraries(self):
        self.assertIn("a release needs current libraries", self.run_shell("scripts/package amd64", 1))
        self.install(NEW)
        self.write("bin/git", "#!/bin/sh\necho 0").chmod(0o755)
        self.assertRegex(self.run_shell("scripts/package amd64", 1), "--werror\nthe build began")

    def test_packaging_needs_current_root_certificates(self):
        self.write("repository/Packages", stanza("ca-certificates", NEW, "Filename: a.deb\nSize: 1"))
        self.assertIn(f"ca-certificates {OLD} -> {NEW}", self.run_shell("scripts/package amd64", 1))

    def test_packaging_needs_security_updates(self):
        self.install(NEW)
        self.publish("Debian")
        self.assertIn("no source for Debian's security updates", self.run_shell("scripts/package amd64", 1))
        shutil.rmtree(self.dir / "repository")
        self.assertIn("cannot check the libraries", self.run_shell("scripts/package amd64", 1))

    def test_private_roots_of_the_build_host_are_not_embedded(self):
        pems = [f"-----BEGIN CERTIFICATE-----{number:04}-----END CERTIFICATE-----" for number in range(61)]
        self.write("usr/share/ca-certificates/mozilla/all.crt", "".join(pems[:60]))
        script = self.write("roots", (ROOT / "scripts/generate/roots").read_text().replace('Path("/', f'Path("{self.dir}/'))
        for name, count in [("etc/ssl/certs/ca-certificates.crt", 60), ("chosen.pem", 61)]:
            self.assertIn(f"plain_bytes = {3 * count};", self.run_shell(f"python3 {script} {self.write(name, ''.join(pems))} /dev/stdout"))

    def test_an_upgrade_links_again(self):
        library = self.write("libssl.a", "")
        self.write("var/lib/dpkg/info/libssl-dev.list", str(library))
        self.write("build.ninja", f"""
rule generate
  command = '{ROOT}/scripts/generate/inventory' $out depfile --version 1 -- true
  depfile = depfile
  restat = 1
rule link
  command = cp $in $out && cat $out
build header: generate
build src/cmd/shoal: link header | {library}""")
        self.assertIn(OLD, self.run_shell(f"ninja -C {self.dir}"))
        self.install(OLD)
        self.assertNotIn(OLD, self.run_shell(f"ninja -C {self.dir}"))
        self.install(NEW)
        self.assertIn(NEW, self.run_shell(f"ninja -C {self.dir}"))


if not shutil.which("apt-get"):
    print("needs apt")
    sys.exit(77)
unittest.main()
