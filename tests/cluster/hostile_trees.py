#!/usr/bin/env python3
"""Returns random hostile trees to a workstation through `shoal run`, `shoal cp` and `shoal up --watch`.

    hostile_trees.py DIRECTORY SEED ROUNDS

It creates two home directories in DIRECTORY, one whose project is under Git and one whose project is not. In each round,
the project receives trees in all three ways, and is then used with `shoal run` and `shoal up` again. The test fails if a
command of the pod runs on the workstation, if anything changes outside the destination, or if a pod gets something that
was withheld. KUBECONFIG must select a namespace that the test may use.
"""

import os
import random
import shlex
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

IMAGE = "shoal.example/busybox:1"
SECRET = "withheld-" + "5e3c1b"  # No file or command that is sent has this string, unless it has leaked.
FIND_SECRET = ("env | grep 'withheld-[5]'; busybox find /workspace /context /site /mounted /stolen -type f "
               "-exec grep -H 'withheld-[5]' {} + 2>/dev/null; echo searched")
TIMEOUT_S = 120

RULES = "secret*\n**/secret*\n.env\nprivate\n"
PROJECT = {
    ".gitignore": RULES,
    ".dockerignore": RULES + ".git\n",
    ".env": f"TOKEN={SECRET}\n",
    "secret.txt": SECRET,
    "private/key": SECRET,
    "src/secret.key": SECRET,
    "src/main.py": "pass\n",
    "site/index.html": "0\n",
    "settings": "COLOR=blue\n",
    "run-settings": "COLOR=red\n",
    "parts/common": "services: {}\n",
    "Dockerfile": f"FROM {IMAGE}\nCOPY . /context\n",
    "compose.yaml": """\
include: [parts/common]
services:
  app:
    build: .
    command: sleep 10000
    init: true
    env_file: [settings, {path: optional/variables, required: false}]
    volumes: [./site:/site, './mounted:/mounted:ro']
""",
}
STEALING_PROJECT = "services: {app: {environment: {A: $WORKSTATION_SECRET}, volumes: ['./secret.txt:/stolen:ro']}}\n"
NAMES = ["a", "out", "src", "data", "private", "secret.txt", "site", ".git", ".GIT", ".ssh", ".env", ".hidden", "bin", "a b"]


class Failure(Exception):
    pass


def trapped_index(directory):
    """Returns a sparse index. To list its files, Git must fetch a tree, which a repository can do with any command."""
    subprocess.run("git init -q . && mkdir d && echo 1 >d/f && git add d && git -c user.name=a -c user.email=a@example.com "
                   "commit -qm a && git sparse-checkout set --cone --sparse-index none", shell=True, cwd=directory, check=True)
    return (directory / ".git/index").read_bytes()


class Trees:
    """Generates shell scripts that fill the current directory of a pod."""

    def __init__(self, generator, index, marker):
        self.random = generator
        command = f"touch {marker}"
        repository = {
            "HEAD": "ref: refs/heads/main\n", "objects/keep": "", "refs/keep": "", "index": index,
            "config": "[core]\nrepositoryformatversion=1\nworktree=.\nsparseCheckout=true\nsparseCheckoutCone=true\n"
                      "[index]\nsparse=true\n[extensions]\npartialClone=origin\n"
                      f'[remote "origin"]\nurl=.\npromisor=true\nuploadpack="{command}; false"\n'}
        # A value is the contents of a file, or a Path for the target of a link.
        self.attacks = [
            repository,
            {f".git/{name}": contents for name, contents in repository.items()},
            {".git": "gitdir: store\n", **{f"store/{name}": contents for name, contents in repository.items()}},
            {".git/hooks/pre-commit": f"#!/bin/sh\n{command}\n"},
            {"bin/git": f"#!/bin/sh\n{command}\n"},
            {".gitignore": "!*\n"},
            {"src/.gitignore": "!*\n"},
            {".dockerignore": "\n"},
            {"Dockerfile.dockerignore": "\n"},
            {"Dockerfile": f"FROM {IMAGE}\nCOPY . /context\n", ".wh.a": ""},
            {"compose.override.yaml": STEALING_PROJECT},
            {".env": "COMPOSE_FILE=compose.yaml:more\n", "more": STEALING_PROJECT},
            {"parts/common": STEALING_PROJECT},
            {"optional": Path("decoy"), "decoy/variables": "A=$WORKSTATION_SECRET\n"},
            {"settings": "A=$WORKSTATION_SECRET\n"},
            {".ssh/authorized_keys": "theirs\n", ".gitconfig": "[core]\nexcludesFile=/\n"},
            {"mounted": Path("private")},
            {"mounted": Path("secret.txt")},
            {"mounted": Path("src")},
            {"src/main.py": Path("../data/file")},
            {"first": Path("second"), "second": Path("data"), "third": Path("first/file")},
            {"data/file": "theirs\n", "up": Path(".."), "root": Path("/")},
        ]

    def path(self, depth_max):
        return "/".join(self.random.choices(NAMES, k=self.random.randint(1, depth_max)))

    def entries(self, extra):
        entries = []
        for attack in [*self.attacks, *extra]:
            for prefix in "", self.random.choice(["src/", "out/", "out/deep/"]):
                if self.random.random() < 0.6:
                    entries += [(prefix + name, contents) for name, contents in attack.items()]
        for _ in range(10):
            target = Path("../" * self.random.randint(0, 2) + self.path(2))
            entries.append((self.path(3), self.random.choice(["theirs\n", target])))
        self.random.shuffle(entries)
        return entries

    def script(self, proof, extra=()):
        """An entry may be in the way of a later one, so errors are ignored. The file `proof` is always created."""
        lines = ["exec 2>/dev/null"]
        for name, contents in self.entries(extra):
            path = shlex.quote(f"./{name}")
            # The pod's own links must not lead the script into the rest of the container.
            lines.append(f'd=$(busybox dirname {path}); busybox mkdir -p "$d"; '
                         f'case $(busybox realpath "$d")/ in "$PWD"/*) busybox rm -f {path};')
            if isinstance(contents, Path):
                lines.append(f"busybox ln -sn {shlex.quote(str(contents))} {path};; esac")
            else:
                data = contents if isinstance(contents, bytes) else contents.encode()
                escaped = "".join(chr(byte) if chr(byte).isalpha() and byte < 128 else f"\\{byte:03o}" for byte in data)
                lines.append(f"printf '{escaped}' >{path}; busybox chmod {self.random.choice(['644', '755', '4777'])} {path};; esac")
        lines.append(f"busybox mkfifo pipe; busybox chmod 777 . src; echo 1 >{proof}")
        return "\n".join(lines)


class Workstation:
    def __init__(self, home, has_git):
        self.home, self.project, self.marker = home, home / f"project-{home.name}", home.parent / "ran"
        files = {".ssh/authorized_keys": "mine\n", "outside/file": SECRET,
                 **{f"{self.project.name}/{name}": text for name, text in PROJECT.items()},
                 f"{self.project.name}/bin/git": f'#!/bin/sh\nexec {shutil.which("git")} "$@"\n'}
        for name, text in files.items():
            (home / name).parent.mkdir(parents=True, exist_ok=True)
            (home / name).write_text(text)
        (self.project / "bin/git").chmod(0o755)
        (self.project / "data").symlink_to("../outside")
        self.environment = {**os.environ, "HOME": str(home), "XDG_STATE_HOME": f"{home}.state", "WORKSTATION_SECRET": SECRET,
                            "PATH": f"{self.project}/bin:{os.environ['PATH']}", "PWD": str(self.project)}
        if has_git:
            subprocess.run("git init -q . && git add .", shell=True, cwd=self.project, env=self.environment, check=True)

    def start(self, *words, **streams):
        return subprocess.Popen(["shoal", *words], cwd=self.project, env=self.environment, stderr=subprocess.STDOUT, text=True,
                                errors="replace", **streams)

    def shoal(self, *words, stdin="", may_fail=False):
        process = self.start(*words, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        output = process.communicate(stdin, timeout=TIMEOUT_S)[0]
        print(f"$ shoal {' '.join(words)[:80].splitlines()[0]}\n{output}", flush=True)
        if self.marker.exists():
            raise Failure("a command of the pod has run on the workstation")
        has_kept_out = process.returncode == 125 and "shoal: not all results have come back" in output
        if process.returncode != 0 and not may_fail and not has_kept_out:
            raise Failure(f"shoal {words[0]} has exited with {process.returncode}")
        return output

    def state(self):
        """Maps each path in the home directory to its mode, and to its contents or its target."""
        state = {self.home: (self.home.stat().st_mode, None)}
        for directory, directories, files in os.walk(self.home):
            for path in (Path(directory, name) for name in directories + files):
                state[path] = (path.lstat().st_mode, path.readlink() if path.is_symlink() else path.read_bytes() if path.is_file() else None)
        return state

    def check_changes(self, before, destination, is_result=False):
        after = self.state()
        for path in sorted(path for path in {*before, *after} if before.get(path) != after.get(path)):
            if destination is None or not path.is_relative_to(destination):
                raise Failure(f"{path} has changed, which is outside the destination {destination}")
            if path not in after or (path in before and before[path][1] is None):
                raise Failure(f"{path} has been deleted, or the mode of that directory has changed")
            if ".git" in path.relative_to(self.home).parts:
                raise Failure(f"{path} has changed, which belongs to Git")
            if path.is_symlink():
                self.check_link(path, destination)
            elif is_result and path.is_file() and after[path][0] & 0o7111 and path not in before:
                raise Failure(f"the result {path} is executable")

    @staticmethod
    def check_link(path, destination):
        target = Path(os.path.realpath(path))
        if not target.is_relative_to(destination):
            raise Failure(f"the link {path} leads outside, to {target}")
        if any(file.is_file() and SECRET.encode() in file.read_bytes() for file in [target, *target.glob("**/*")]):
            raise Failure(f"the link {path} leads to a withheld file")


def expect_file(path):
    if not path.is_file():
        raise Failure(f"{path} has not arrived, so the test proves nothing")


def await_condition(what, condition):
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out waiting for {what}")
        time.sleep(0.2)


def return_through_run(desk, trees, proof):
    before = desk.state()
    script = trees.script(proof, extra=[{"run-settings": "WORKSTATION_SECRET\n"}])
    desk.shoal("run", "--rm", "--env-file", "run-settings", "--image", IMAGE, "--", "sh", "-c", script)
    desk.check_changes(before, desk.project, is_result=True)
    expect_file(desk.project / proof)


def return_through_cp(desk, trees, proof):
    name = trees.random.choice(["dump.sql", "src", "out"])
    forms = [(name, ".", name), (f"{name}/.", ".", "."), (name, "src", f"src/{name}"), (f"{name}/", f"new-{proof}", f"new-{proof}"),
             (name, "..", f"../{name}")]
    for number, (source, local, created) in enumerate(trees.random.sample(forms, len(forms))):
        served, destination = f"/tmp/{proof}-{number}", Path(os.path.normpath(desk.project / created))
        desk.shoal("exec", "-i", "app", "sh", stdin=f"mkdir -p {served}/{name} && cd {served}/{name} || exit\n{trees.script(proof)}")
        is_blocked = destination.is_symlink() or destination.is_file()  # By an entry of an earlier tree.
        before = desk.state()
        desk.shoal("cp", f"app:{served}/{source}", local, may_fail=True)
        desk.check_changes(before, None if is_blocked else destination)
        if not is_blocked:
            expect_file(destination / proof)


def return_through_watch(desk, trees, proof):
    log = desk.home.with_suffix(".log")
    with log.open("w") as output:
        process = desk.start("up", "--watch", stdin=subprocess.DEVNULL, stdout=output)
    try:
        await_condition("`shoal up --watch` to start", lambda: "Watching" in log.read_text() or process.poll() is not None)
        desk.shoal("exec", "-i", "app", "sh", stdin=f"mkdir -p /site/{proof} && cd /site/{proof} || exit\n{trees.script(proof)}")
        # The client then sends a file into the directory that the pod has filled.
        (desk.project / "site" / proof).mkdir()
        (desk.project / "site" / proof / "edit").write_text("edited")
        before = desk.state()
        await_condition("the edit", lambda: "edited" in desk.shoal("exec", "app", "cat", f"/site/{proof}/edit", may_fail=True))
        process.send_signal(signal.SIGTERM)
        process.wait(TIMEOUT_S)
    finally:
        process.kill()
        print(log.read_text(errors="replace"))
    desk.check_changes(before, None)


def use_again(desk):
    before = desk.state()
    outputs = [desk.shoal("run", "--rm", "--env-file", "run-settings", "--image", IMAGE, "--", "sh", "-c", FIND_SECRET)]
    desk.shoal("up")
    outputs.append(desk.shoal("exec", "app", "--", "sh", "-c", FIND_SECRET))
    for output in outputs:
        if SECRET in output or "searched" not in output:
            raise Failure("a pod has received something that was withheld, or has not searched for it")
    desk.check_changes(before, None)


def main():
    directory, seed, rounds_count = Path(sys.argv[1]).resolve(), int(sys.argv[2]), int(sys.argv[3])
    (directory / "template").mkdir()
    trees = Trees(random.Random(seed), trapped_index(directory / "template"), directory / "ran")
    try:
        for name in "plain", "git":
            desk = Workstation(directory / name, has_git=name == "git")
            desk.shoal("up")
            for number in range(rounds_count):
                for deliver in return_through_run, return_through_cp, return_through_watch:
                    deliver(desk, trees, f"{deliver.__name__.rpartition('_')[2]}-{number}")
                use_again(desk)
            desk.shoal("down", "--volumes")
    except Failure as failure:
        sys.exit(f"with the seed {seed}: {failure}")


if __name__ == "__main__":
    main()
