"""Reads known-differences.txt, whose header describes the format."""
import dataclasses
import re

CLASSES = ("design", "quirk", "open")


@dataclasses.dataclass
class Pattern:
    line: int
    text: str
    kind: str  # One of CLASSES.
    expression: re.Pattern
    matches: int = 0


def _compile(text):
    wildcards = {"*": r"\S*", "{": "(?:", ",": "|", "}": ")"}
    return re.compile("".join(wildcards.get(character) or re.escape(character) for character in text))


def read(path):
    patterns, kind = [], None
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        if not line.strip() or line.startswith("#"):
            continue
        if line.startswith(" ") and kind is not None and len(line.split()) == 4:
            patterns.append(Pattern(number, line.strip(), kind, _compile(line.strip())))
            continue
        kind, _, reason = line.partition(": ")
        if kind not in CLASSES or not reason:
            raise SystemExit(f"{path.name}:{number}: expected a reason or a pattern with four words")
    return patterns


def find(patterns, name):
    """Returns the first pattern that matches the difference and counts the match, or returns None."""
    for pattern in patterns:
        if pattern.expression.fullmatch(name):
            pattern.matches += 1
            return pattern
    return None
