"""Runs one Kubeflow task inside a Shoal step. convert.py embeds this program in every step.

    python3 launcher.py TASK_AS_JSON [PIPELINE_PARAMETER=VALUE]...

It does the work of Kubeflow's launcher: it resolves the task's inputs, fills in the placeholders of its command, runs the
command, and records the outputs. Artifacts and values are the step's files, so later steps find them in /files/STEP.
"""
import json
import os
import re
import subprocess
import sys
import tempfile

RESULT = ".result.json"  # The task's output values, and the metadata of its artifacts
SHOWN_CHARS_MAX = 200  # Longer values are passed on, but conditions and `shoal describe` do not see them.
PLACEHOLDER = re.compile(r"\{\{\$(?:\.(\w+\.\w+)\['([^']+)'\](?:\.(\w+))?)?\}\}")


def to_text(value):
    return value if isinstance(value, str) else json.dumps(value)


def from_text(name, text, kind):
    try:
        return text if kind == "STRING" else json.loads(text)
    except ValueError:
        sys.exit(f"{name} has the type {kind}, so its value must be JSON, not {text!r}")


def result_of(step):
    with open(f"/files/{step}/{RESULT}") as file:
        return json.load(file)


def value_of(source, given):
    if "parameter" in source:
        value = from_text(source["parameter"], given[source["parameter"]], source["type"])
    elif "step" in source:
        value = result_of(source["step"])["parameterValues"].get(source["output"])
    else:
        value = source["constant"]
    # Kubeflow's format has only floating-point numbers.
    return int(value) if source.get("type") == "NUMBER_INTEGER" and value is not None else value


def artifact_of(source):
    recorded = result_of(source["step"])["artifacts"].get(source["output"], {"artifacts": [{}]})["artifacts"][0]
    return {"uri": f"/files/{source['step']}/{source['output']}", **recorded, "type": source["type"]}


def fill(value, request):
    """Replaces the placeholders in a string, or in the strings of a list or dictionary."""
    def replace(match):
        section, name, field = match.groups()
        if section is None:
            return json.dumps(request)
        if section == "inputs.parameters":
            return to_text(request["inputs"]["parameterValues"][name])
        if section == "outputs.parameters":
            return request["outputs"]["parameters"][name]["outputFile"]
        return request[section.split(".")[0]]["artifacts"][name]["artifacts"][0]["uri"]

    if isinstance(value, list):
        return [fill(item, request) for item in value]
    if isinstance(value, dict):
        return {key: fill(item, request) for key, item in value.items()}
    return PLACEHOLDER.sub(replace, value) if isinstance(value, str) else value


def executor_input(task, given, files, scratch):
    """Returns the ExecutorInput message of Kubeflow's pipeline_spec.proto."""
    values = {name: value_of(source, given) for name, source in task["parameters"].items()}
    request = {
        "inputs": {
            "parameterValues": values,
            "artifacts": {name: {"artifacts": [artifact_of(source)]} for name, source in task["artifacts"].items()},
        },
        "outputs": {
            "outputFile": f"{scratch}/{RESULT}",
            "parameters": {name: {"outputFile": f"{scratch}/{name}"} for name in task["outputParameters"]},
            "artifacts": {name: {"artifacts": [{"name": name, "uri": f"{files}/{name}", "type": kind}]}
                          for name, kind in task["outputArtifacts"].items()},
        },
    }
    for name, source in task["parameters"].items():
        if "constant" in source:  # An f-string in the pipeline becomes a constant with placeholders.
            values[name] = fill(values[name], request)
    return request


def record_outputs(task, files, scratch):
    result = {"parameterValues": {}, "artifacts": {}}
    if os.path.exists(f"{scratch}/{RESULT}"):
        with open(f"{scratch}/{RESULT}") as file:
            result.update(json.load(file))
    for name, kind in task["outputParameters"].items():
        if os.path.exists(f"{scratch}/{name}"):
            with open(f"{scratch}/{name}") as file:
                result["parameterValues"][name] = from_text(name, file.read(), kind)
    with open(f"{files}/{RESULT}", "w") as file:
        json.dump(result, file)
    with open(os.environ["SHOAL_OUTPUTS"], "a") as file:
        for name, value in result["parameterValues"].items():
            if "\n" not in to_text(value) and len(to_text(value)) <= SHOWN_CHARS_MAX:
                print(f"{name}={to_text(value)}", file=file)


def main():
    task = json.loads(sys.argv[1])
    given = dict(argument.split("=", 1) for argument in sys.argv[2:])
    scratch = tempfile.mkdtemp()
    files = os.environ.get("SHOAL_FILES") or tempfile.mkdtemp()
    request = executor_input(task, given, files, scratch)
    status = subprocess.call(fill(task["command"], request), env={**os.environ, **fill(task["env"], request)})
    if status != 0:
        sys.exit(status if status > 0 else 128 - status)
    record_outputs(task, files, scratch)


if __name__ == "__main__":
    main()
