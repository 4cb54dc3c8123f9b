"""Builds each case with Shoal and with Docker, and compares the images. tests/release/buildkit runs it in a node."""

import argparse
import fnmatch
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import corpus
import saved_image

SECRET = "correct-horse"
ENVIRONMENT = {**os.environ, "TOKEN": SECRET, "FROM_ENVIRONMENT": "inherited"}
SAVED = "compared:1"
ADDED = "added-by-the-edit"


def shell(script, directory):
    subprocess.run(["bash", "-euc", "umask 022\n" + script], cwd=directory, check=True)


class Builder:
    """Runs one of the two programs, in `work`."""

    def __init__(self, work, command, save_command):
        self.work, self.command, self.save_command = work, command, save_command
        self.output = ""
        self.has_images = False
        self.last_command = []

    def run(self, arguments):
        result = subprocess.run(arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=ENVIRONMENT,
                                timeout=300)
        self.output = result.stdout.decode(errors="replace")
        return result.returncode == 0

    def build_images(self):
        for name in ("base", "triggers"):
            options = ["--target", name, "-t", name, self.work / "images"]
            assert self.has_images or self.run([*self.command, *options]), self.output
        self.has_images = True

    def build(self, case, dockerfile):
        """Returns the description of the image, or None if the build fails."""
        self.build_images()
        context = self.work / "context"
        shutil.rmtree(context, ignore_errors=True)
        shell(f"cp -a fixture {context}", self.work)
        (context / "Dockerfile").write_text(dockerfile)
        # BuildKit skips the transfer of a file whose size and time are those that it saw last.
        shell(case["setup"] + "find . -exec touch -h {} +", context)
        options = [word.replace("@", str(context)) for word in shlex.split(case["options"])]
        self.last_command = [*self.command, "-t", "first:1", "-t", SAVED, *options, context]
        if case["again"]:
            assert self.run(self.last_command), self.output
            shell(case["again"], context)
        return self.build_and_describe()

    def rebuild(self):
        """Builds the last case again with one more step, which has to mount the cached layers of all others."""
        dockerfile = self.work / "context/Dockerfile"
        edited = self.work / "Dockerfile.edited"  # Outside the context, where a step could copy it.
        edited.write_bytes(dockerfile.read_bytes() + f"\nCOPY <<END /{ADDED}\nEND\n".encode())
        self.last_command[-1:-1] = ["--file", edited]
        return self.build_and_describe()

    def build_and_describe(self):
        if not self.run(self.last_command):
            return None
        output = self.output
        assert self.run([*self.save_command, "-o", self.work / "saved.tar", SAVED]), self.output
        self.output = output
        description, document = saved_image.describe(self.work / "saved.tar")
        assert SECRET not in json.dumps(document), "the configuration or history contains a secret"
        return description


def recorded(docker, case, results, version):
    """Returns Docker's description and output, from an earlier run if possible."""
    shared = ("fixture.sh", "saved_image.py", "server.py")
    inputs = [version, case.sections, *((corpus.HERE / name).read_text() for name in shared)]
    path = results / f"{case.name}-{hashlib.sha256(json.dumps(inputs).encode()).hexdigest()[:16]}.json"
    if not path.exists():
        description = docker.build(case, case["equivalent"] or case["Dockerfile"])
        path.write_text(json.dumps([description, docker.output]))
    return json.loads(path.read_text())


def check_outcome(name, case, description, output):
    if (description is None) != ("fails" in case.marks):
        yield f"{name} {'failed' if description is None else 'succeeded'}:"
        yield from output.splitlines()[-8:]


def differences(name, actual, wanted):
    for key in sorted({*actual, *wanted}):
        if actual.get(key) != wanted.get(key) and not key.endswith(ADDED):
            yield f"{key}: {name} has {actual.get(key)}"
            yield f"{key}: BuildKit has {wanted.get(key)}"


def names_dockerfile(case):
    """Returns true if the case depends on the name of its Dockerfile, which a rebuild changes."""
    return "Dockerfile.dockerignore" in case["setup"] or bool({"-f", "--file"} & set(case["options"].split()))


def problems_of(case, shoal, expected):
    actual = shoal.build(case, case["Dockerfile"])
    yield from check_outcome("Shoal", case, actual, shoal.output)
    for pattern in case["output"].splitlines():
        if not re.search(pattern, shoal.output, re.M):
            yield f"the output does not match {pattern}: {shoal.output[-500:]}"
    if expected is None:
        return
    wanted, output = expected
    yield from check_outcome("BuildKit", case, wanted, output)
    if not actual or not wanted:
        return
    yield from differences("Shoal", actual, wanted)
    if not names_dockerfile(case):
        rebuilt = shoal.rebuild()
        yield from check_outcome("Shoal's rebuild", case, rebuilt, shoal.output)
        yield from differences("Shoal's rebuild", rebuilt or wanted, wanted)


def main():
    parser = argparse.ArgumentParser()
    for name in ("--work", "--results", "--chroot"):
        parser.add_argument(name, type=Path, required=True)
    parser.add_argument("patterns", nargs="*", default=["*"])
    arguments = parser.parse_args()
    work, client = arguments.work, ["chroot", arguments.chroot, "docker"]
    work.mkdir()
    shell((corpus.HERE / "fixture.sh").read_text(), work)
    shoal = Builder(work, ["shoal", "build"], ["shoal", "image", "save"])
    docker = Builder(work, [*client, "build"], [*client, "save"])
    version = subprocess.check_output([*client, "version", "--format", "{{.Server.Version}}"], text=True)
    cases = [case for case in corpus.read_cases() if any(fnmatch.fnmatch(case.name, p) for p in arguments.patterns)]
    failed = 0
    for case in cases:
        expected = None if "shoal-only" in case.marks else recorded(docker, case, arguments.results, version)
        problems = list(problems_of(case, shoal, expected))
        failed += bool(problems)
        print("FAIL" if problems else "ok  ", case.name, *(f"\n       {line}" for line in problems[:20]), flush=True)
    print(f"{len(cases) - failed} passed, {failed} failed")
    return failed > 0 or not cases


sys.exit(main())
