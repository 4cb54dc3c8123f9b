"""Tests scripts/checks/figures on small pages."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

CHECK = "scripts/checks/figures"
FIGURE = "The pull took 13 s.\n\n"
UNNAMED, STALE, UNRELEASED = "looks like a measurement", "is not this release", "has not been released"
# The project's version, a page, and its finding.
CASES = [
    ("0.5.0-dev", "A probe times out after 3 s, and a body can have 1 MB.", ""),
    ("0.5.0-dev", "```\nThe pull took 13 s.\n\n```", ""),
    ("0.5.0-dev", "# Title\n\n" + FIGURE, "run.md:3: this " + UNNAMED),
    ("0.5.0-dev", "It is 3.5x faster.", UNNAMED),
    ("0.5.0-dev", "Shoal passes 304 of the 311 [conformance cases](a.md).", UNNAMED),
    ("0.5.0-dev", "304 of the 311 [conformance cases](a.md) pass.", UNNAMED),
    ("0.5.0-dev", "It fails 7 of 311 cases.", UNNAMED),
    ("0.5.0-dev", "It is 15 times faster.", UNNAMED),
    ("0.5.0-dev", "| Measurement | Shoal |\n|---|---|\n| Start | 0.9 s |", UNNAMED),
    ("0.5.0-dev", FIGURE + "That was Shoal 0.4.0.", ""),
    ("0.5.0-dev", FIGURE + "## Next\n\nThat was Shoal 0.4.0.", UNNAMED),
    ("0.5.0-dev", "That was Shoal 0.4.0.\n\n## Next\n\n" + FIGURE, UNNAMED),
    ("0.5.0-dev", "The figures on this page are from Shoal 0.4.0.\n\n## Next\n\n" + FIGURE, ""),
    ("0.5.0-dev", FIGURE + "That was Shoal 0.5.0.", UNRELEASED),
    ("0.5.0-dev", FIGURE + "That was a development\nbuild of Shoal 0.5.0.", ""),
    ("0.5.0", FIGURE + "That was Shoal 0.5.0.", ""),
    ("0.5.0", FIGURE + "That was Shoal 0.10.0.", UNRELEASED),
    ("0.5.0", FIGURE + "That was Shoal\n0.4.0.", STALE),
    ("0.5.1", FIGURE + "That was Shoal 0.5.0. See the earlier table.", STALE),
    ("0.5.0", FIGURE + "That was an earlier version,\nShoal 0.4.0.", ""),
]


class CheckFigures(unittest.TestCase):
    def test_cases(self):
        check = (pathlib.Path(__file__).resolve().parents[2] / CHECK).read_text()
        for version, page, finding in CASES:
            with self.subTest(page), tempfile.TemporaryDirectory() as root:
                tree = {CHECK: check, "meson.build": f"project('shoal',\n  version: '{version}',\n  meson_version: '>=1.0.0')",
                        "README.md": "", "docs/how-to/run.md": page, "docs/adr/0000-index.md": FIGURE, "docs/CHANGELOG.md": FIGURE}
                for name, text in tree.items():
                    pathlib.Path(root, name).parent.mkdir(parents=True, exist_ok=True)
                    pathlib.Path(root, name).write_text(text)
                result = subprocess.run([sys.executable, f"{root}/{CHECK}"], capture_output=True, text=True)
                self.assertEqual((result.returncode, result.stderr), (bool(finding), ""))
                self.assertIn(finding, result.stdout)


if __name__ == "__main__":
    unittest.main()
