"""Builds programs with one patch applied, without changing the checkout or its build.

Only the objects that the patch affects are compiled again. They replace their originals in copies of the release build's
libraries, so a mutant takes seconds.
"""

import functools
import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("SHOAL_BUILD_RELEASE", ROOT / "build-release")).resolve()
SOURCE_PREFIX = os.path.relpath(ROOT, BUILD) + "/"


@functools.cache
def ninja(*arguments):
    return subprocess.check_output(["ninja", *arguments], cwd=BUILD, text=True)


@functools.cache
def product_objects():
    """Returns the path, the compiler's command and the source files of each object file of the product."""
    commands = {entry["output"]: entry["command"] for entry in json.loads((BUILD / "compile_commands.json").read_text())}
    return [(path, commands[path], {os.path.normpath(file).removeprefix(SOURCE_PREFIX) for file in files.split()})
            for path, files in re.findall(r"^(src/\S+\.o): #deps.*\n((?: .*\n)*)", ninja("-t", "deps"), re.M) if path in commands]


class Patch:
    def __init__(self, path):
        text = path.read_text()
        self.path, self.name = path, f"{path.parent.name}/{path.stem}"
        self.head = text.split("\n--- ")[0]
        self.files = set(re.findall(r"^\+\+\+ b/(\S+)", text, re.M))
        self.tests = re.findall(r"^Test: (\S+) (\S+)", self.head, re.M)


class Mutant(tempfile.TemporaryDirectory):
    """A context manager. Its methods raise CalledProcessError if the patch does not apply or compile."""

    def __init__(self, patch):
        super().__init__(prefix="shoal-mutant-")
        self.patch, self.directory, self.replaced = patch, pathlib.Path(self.name), {}

    def __enter__(self):
        subprocess.check_call(["cp", "-r", ROOT / "src", ROOT / "include", self.directory])
        subprocess.check_call(["git", "apply", "--quiet", "-C1", self.patch.path], cwd=self.directory)
        for path, command, files in product_objects():
            if files & self.patch.files:
                self._compile(path, shlex.split(command))
        for library in {path.split(".p/")[0] for path in self.replaced}:
            members = shlex.split(ninja("-t", "commands", "-s", library).rsplit(f" {library} ", 1)[1])
            self._run(["ar", "csrT", library, *members], library)
        return self

    def _compile(self, path, command):
        words = [re.sub(rf"^(-I)?{re.escape(SOURCE_PREFIX)}", rf"\1{self.directory}/", word) for word in command]
        self._run([*words, "-O0", "-w"], path, path + ".d")

    def _run(self, words, *outputs):
        """Runs a command of the build with its outputs, and those of earlier commands, in the mutant's directory."""
        self.replaced |= {output: self.directory / output.replace("/", "_") for output in outputs}
        subprocess.check_call([self.replaced.get(word, BUILD / word if word.endswith(".o") else word) for word in words], cwd=BUILD)

    def link(self, target):
        """Returns the path of the mutant's version of a program of the build."""
        if target not in self.replaced:
            self._run(shlex.split(ninja("-t", "commands", "-s", target)), target)
        return self.replaced[target]
