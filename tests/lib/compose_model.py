"""Implements tests/release/compose-model. Usage: compose_model.py SHOAL DOCKER_COMPOSE [DIRECTORY...]"""

import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
SHOAL, COMPOSE = sys.argv[1:3]


def run(command, directory, variables):
    environment = {"HOME": "/home/nobody", "PATH": "/usr/bin:/bin", **variables}
    return subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, timeout=60)


def lowercase_keys(value):
    if isinstance(value, dict):
        return {key.lower(): lowercase_keys(item) for key, item in value.items()}
    return [lowercase_keys(item) for item in value] if isinstance(value, list) else value


def comparable(model):
    """Evens out what the JSON output of Docker Compose omits or spells differently from its input."""
    model.pop("models", None)
    for volume in model.get("volumes", {}).values():
        volume.pop("x-shoal", None)
    for service in model["services"].values():
        service.pop("x-shoal", None)
        service.pop("pull_refresh_after", None)
        service["blkio_config"] = lowercase_keys(service.get("blkio_config"))
        service.get("ports", []).sort(key=lambda port: json.dumps(port, sort_keys=True))  # It sorts ranges as strings.
        if "ssh" in service.get("build", {}):
            service["build"]["ssh"] = list(service["build"]["ssh"])
    return model


def differences(ours, theirs, path=""):
    if isinstance(ours, dict) and isinstance(theirs, dict):
        return [line for key in sorted({*ours, *theirs})
                for line in differences(ours.get(key, "(missing)"), theirs.get(key, "(missing)"), f"{path}.{key}")]
    return [] if ours == theirs else [f"{path}: Shoal has {json.dumps(ours)}, Compose {json.dumps(theirs)}"]


def compare(directory, words=()):
    """Returns whether Docker Compose accepts the project, and how Shoal differs."""
    variables = dict(word.split("=", 1) for word in words if "=" in word)
    options = [word for word in words if "=" not in word]
    ours = run([SHOAL, "convert", "--model", *options], directory, variables)
    theirs = run([COMPOSE, *options, "config", "--format", "json"], directory, variables)
    is_valid = theirs.returncode == 0
    if ours.returncode not in (0, 1) or is_valid != (ours.returncode == 0):
        return is_valid, [f"Shoal exits with {ours.returncode}: {ours.stderr}", f"Compose: {theirs.stderr}"]
    if not is_valid:
        return False, []
    return True, differences(comparable(json.loads(ours.stdout)), comparable(json.loads(theirs.stdout)))


def projects(archive):
    """Yields the title, the words and the files of each project. test_projects.c describes the format."""
    for text in re.split(r"^=== ", (ROOT / "tests/unit/cli/compose" / archive).read_text(), flags=re.M)[1:]:
        title, *lines = text.splitlines()
        words, files, name = [], {}, "compose.yaml"
        for line in lines:
            if not files and line[:2] in ("$ ", "+ ", "! "):
                words += line.split()[1:] if line[0] == "$" else []
            elif line.startswith("--- "):
                name = line[4:]
                files[name] = ""
            elif line:
                files[name] = files.get(name, "") + line + "\n"
        yield title, words, files


def check_project(words, files, should_be_valid):
    with tempfile.TemporaryDirectory() as root:
        for name, text in files.items():
            path = Path(root, "shop", name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        is_valid, problems = compare(Path(root, "shop"), words)
    return problems or ([] if is_valid == should_be_valid else ["both accept it" if is_valid else "both reject it"])


def schema_fields():
    """Returns the paths of all fields in the specification's JSON schema."""
    program = Path(COMPOSE).read_bytes()
    start = re.search(rb'\{\s*"\$schema": "[^"]*",\s*"\$?id": "compose_spec', program).start()
    schema = json.JSONDecoder().raw_decode(program[start:start + (1 << 20)].decode(errors="replace"))[0]

    def walk(node, path):
        if "$ref" in node:
            section, name = node["$ref"].split("/")[1:]
            yield from walk(schema[section][name], path)
        for other in node.get("oneOf", []) + node.get("anyOf", []) + node.get("allOf", []):
            yield from walk(other, path)
        for name, child in node.get("properties", {}).items():
            yield f"{path}.{name}"[1:]
            yield from walk(child, f"{path}.{name}")
        for child in node.get("patternProperties", {}).values():
            yield from walk(child, path + ".*")
        if "items" in node:
            yield from walk(node["items"], path + "[]")

    return set(walk(schema, ""))


def is_used(value, steps):
    if not steps:
        return True
    if steps[0] == "[]":
        return isinstance(value, list) and any(is_used(item, steps[1:]) for item in value)
    return isinstance(value, dict) and any(is_used(value[key], steps[1:]) for key in value if steps[0] in ("*", key))


def check_table(fields):
    """A unit test ensures that the page lists exactly the table."""
    page = (ROOT / "docs/reference/compose.md").read_text()
    rows = re.findall(r"^\| `(\S+)` \| (?:honored|harmless|warned|rejected) ", page, re.M)
    table = {path for path in rows if "x-shoal" not in path}
    return [f"{path} is only in the {'table' if path in table else 'schema'}" for path in sorted(table ^ fields)]


def check_coverage(fields):
    document = yaml.safe_load(next(projects("valid.cases"))[2]["compose.yaml"])
    return [f"{path} is not used" for path in sorted(fields) if not is_used(document, re.findall(r"\[]|[^.[]+", path))]


def checks():
    fields = schema_fields()
    yield f"the table has the schema's {len(fields)} fields", check_table(fields)
    yield "the first project uses every field", check_coverage(fields)
    for title, words, files in projects("valid.cases"):
        yield f"same model: {title}", check_project(words, files, True)
    for title, words, files in projects("invalid.cases"):
        yield f"both reject: {title}", check_project(words, files, False)


def survey(directories):
    paths = sorted(path for directory in directories for path in Path(directory).resolve().rglob("*compose.y*ml"))
    valid_count = converted_count = 0
    for path in paths:
        is_valid, problems = compare(path.parent, ["-f", path.name])
        conversion = run([SHOAL, "convert", "-f", path.name], path.parent, {})
        valid_count += is_valid
        converted_count += is_valid and conversion.returncode == 0
        if is_valid and conversion.returncode != 0:
            errors = [line for line in conversion.stderr.splitlines() if "note: " not in line]
            print(f"not converted: {path}:", *errors[:1])
        yield str(path), problems
    print(f"{len(paths)} files; Docker Compose accepts {valid_count}, of which Shoal converts {converted_count}")


def main():
    counts = [0, 0]
    for title, problems in survey(sys.argv[3:]) if sys.argv[3:] else checks():
        counts[bool(problems)] += 1
        print(f"{'FAIL' if problems else 'ok'}: {title}", *problems, sep="\n    ", flush=True)
    print(f"{counts[0]} passed, {counts[1]} failed")
    return 1 if counts[1] else 0


sys.exit(main())
