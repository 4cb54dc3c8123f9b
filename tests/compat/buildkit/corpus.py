"""Reads the cases (see README.md). As a program, checks that they cover the tables in Shoal's source."""

import re
import sys
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).parent
SOURCE = HERE.parents[2] / "src"
SECTIONS = {"options", "setup", "again", "equivalent", "output"}
MARKS = {"fails", "shoal-only"}


@dataclass
class Case:
    name: str
    marks: list
    sections: dict = field(default_factory=dict)

    def __getitem__(self, section):
        return self.sections.get(section, "")


def read_cases():
    cases = []
    for path in sorted((HERE / "cases").glob("*.txt")):
        for text in re.split(r"^=== ", path.read_text(), flags=re.M)[1:]:
            heading, _, text = text.partition("\n")
            name, *marks = heading.split()
            dockerfile, *rest = re.split(r"^--- (\S+)\n", text.rstrip("\n") + "\n", flags=re.M)
            sections = dict(zip(rest[::2], rest[1::2]))
            assert set(sections) <= SECTIONS and set(marks) <= MARKS, f"{name}: unknown section or mark"
            cases.append(Case(f"{path.stem}-{name}", marks, {"Dockerfile": dockerfile, **sections}))
    assert len({case.name for case in cases}) == len(cases), "two cases have the same name"
    return cases


def table(path, pattern):
    rows = re.findall(pattern, (SOURCE / path).read_text())
    assert rows, f"no table in {path}"
    return rows


def required_patterns():
    for verb in table("format/dockerfile/parse.c", r'\[DOCKERFILE_\w+\] =\s*\{"(\w+)"'):
        yield rf"^{verb} "
    for verb, flag in table("format/dockerfile/flags.c", r'\{DOCKERFILE_(\w+), "([\w-]+)"'):
        yield rf"^{verb} .*--{flag}\b"
    for name in re.findall(r'"(\w+)"', table("format/dockerfile/line_reader.c", r"directives\[\] = (.*)")[0]):
        yield rf"^# *{name} *="
    for name in table("features/builds/agent/builder/instruction_mounts.c", r'\[MOUNT_\w+\] = "(\w+)"'):
        yield rf"--mount=\S*type={name}\b"
    for name in table("features/builds/agent/builder/instruction_mounts.c", r'\{"(\w+)", "\w+", [A-Z]'):
        yield rf"--mount=(\S*,)?{name}[=, ]"


def main():
    compared = "".join(case["Dockerfile"] for case in read_cases() if not case.marks)
    missing = [pattern for pattern in required_patterns() if not re.search(pattern, compared, re.M)]
    for pattern in missing:
        print(f"no case that builds under both matches {pattern}", file=sys.stderr)
    return bool(missing)


if __name__ == "__main__":
    sys.exit(main())
