#!/usr/bin/env python3
"""Converts a pipeline that the Kubeflow Pipelines SDK 2 has compiled to a Shoal Pipeline.

    convert.py COMPILED.yaml | shoal apply -f -

Each task becomes a step that runs launcher.py. Kubeflow nests the tasks of a condition in a group of their own; here the groups
are flattened, and their conditions move to the steps. A feature that has no equivalent is rejected by name.
"""
import json
import re
import sys
from pathlib import Path

import yaml

sys.dont_write_bytecode = True
import launcher

# The names that users know, for the fields of pipeline_spec.proto that are not supported.
FEATURES = {
    "parameterIterator": "dsl.ParallelFor",
    "artifactIterator": "dsl.ParallelFor",
    "iteratorPolicy": "dsl.ParallelFor",
    "strategy": "dsl.ExitHandler or ignore_upstream_failure()",
    "taskFinalStatus": "dsl.PipelineTaskFinalStatus",
    "importer": "dsl.importer",
    "outputs": "dsl.OneOf or dsl.Collected",
    "isArtifactList": "a list of artifacts",
    "platforms": "the kfp-kubernetes extension, or a pipeline configuration",
    "cacheKey": "a custom cache key",
}
OPPOSITES = {"==": "!=", "!=": "==", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}
OPERAND = r"(?:int\()?inputs\.parameter_values\['[^']+'\]\)?|'[^']*'|[\w.+-]+"
COMPARISON = re.compile(rf"(!\()?({OPERAND}) ([=!<>]=?) ({OPERAND})(?(1)\))(?: && |$)")


def reject(where, feature):
    sys.exit(f"convert.py: {where} uses {FEATURES.get(feature, feature)}, which is not supported")


def only(where, message, *fields):
    """Returns the message if it has no other fields than these."""
    for field in message:
        if field not in fields:
            reject(where, field)
    return message


def escape(text):
    """Keeps Shoal from expanding $(NAME)."""
    return text.replace("$", "$$")


def resolve(name, task, scope):
    """Returns the source of each input of a task. `scope` has the sources of the inputs of the task's group."""
    inputs, sources = task.get("inputs", {}), {}
    for key, spec in {**inputs.get("parameters", {}), **inputs.get("artifacts", {})}.items():
        (kind, value), = only(name, spec, "runtimeValue", "componentInputParameter", "componentInputArtifact",
                              "taskOutputParameter", "taskOutputArtifact").items()
        if kind == "runtimeValue":
            sources[key] = only(name, value, "constant")
        elif kind.startswith("componentInput"):
            sources[key] = scope[value]
        else:
            output = value.get("outputParameterKey") or value["outputArtifactKey"]
            sources[key] = {"step": value["producerTask"], "output": output}
    return sources


def comparisons(name, condition, sources):
    """Translates a condition to a list of `when` expressions, all of which must hold."""
    def operand(text):
        if not (key := re.search(r"parameter_values\['([^']+)'\]", text)):
            return text
        source = sources[key[1]]
        if source.get("output") == "files":
            reject(name, "an output that is named 'files' in a condition")
        return f"$(params.{source['parameter']})" if "parameter" in source else f"$(steps.{source['step']}.outputs.{source['output']})"

    found = list(COMPARISON.finditer(condition))
    if "".join(match[0] for match in found) != condition:
        reject(name, f"the condition {condition!r}")
    return [f"{operand(m[2])} {OPPOSITES[m[3]] if m[1] else m[3]} {operand(m[4])}" for m in found]


def resources_of(name, spec):
    # The SDK also writes each amount in an older, numeric field.
    amounts = {"cpuLimit": ("limits", "cpu"), "memoryLimit": ("limits", "memory"),
               "cpuRequest": ("requests", "cpu"), "memoryRequest": ("requests", "memory")}
    newer = {old: "resource" + old[0].upper() + old[1:] for old in amounts}
    only(name, spec, "accelerator", *amounts, *newer.values())
    resources = {}
    for old, (section, resource) in amounts.items():
        if amount := spec.get(newer[old]) or (old in spec and f"{spec[old]}{'G' if resource == 'memory' else ''}"):
            resources.setdefault(section, {})[resource] = amount
    if accelerator := spec.get("accelerator"):
        kind = accelerator.get("resourceType") or accelerator.get("type", "")
        if "/" not in kind:
            reject(name, f"the accelerator type {kind!r} instead of a resource name such as nvidia.com/gpu")
        resources.setdefault("limits", {})[kind] = accelerator.get("resourceCount") or accelerator.get("count", "1")
    return resources


def launcher_task(name, component, container, sources):
    """Returns what launcher.py needs to know about a task."""
    inputs, outputs = component.get("inputDefinitions", {}), component.get("outputDefinitions", {})
    for definition in (*inputs.get("artifacts", {}).values(), *outputs.get("artifacts", {}).values()):
        only(name, definition, "artifactType", "isOptional", "description")
    parameters = {key: source for key, source in sources.items() if key not in inputs.get("artifacts", {})}
    for key, definition in inputs.get("parameters", {}).items():
        parameters[key] = {"type": definition["parameterType"], **sources.get(key, {"constant": definition.get("defaultValue")})}
    task = {
        "parameters": parameters,
        "artifacts": {key: {**sources[key], "type": definition["artifactType"]}
                      for key, definition in inputs.get("artifacts", {}).items() if key in sources},
        "outputParameters": {key: definition["parameterType"] for key, definition in outputs.get("parameters", {}).items()},
        "outputArtifacts": {key: definition["artifactType"] for key, definition in outputs.get("artifacts", {}).items()},
        "command": container.get("command", []) + container.get("args", []),
        "env": {variable["name"]: variable.get("value", "") for variable in container.get("env", [])},
    }
    if "command" not in container:
        reject(name, "the entrypoint of its image instead of a command")
    for argument in task["command"]:
        if match := re.match(r'\{"(Concat|IfPresent)": ', argument):
            reject(name, f"dsl.{match[1]}Placeholder")
    for placeholder in re.findall(r"\{\{\$.*?\}\}", json.dumps(task)):
        match = launcher.PLACEHOLDER.fullmatch(placeholder)
        if not match or match[3] not in (None, "path", "uri", "output_file"):
            reject(name, f"the placeholder {placeholder}")
    return task


def step_of(name, task, component, container, sources):
    only(name, container, "image", "command", "args", "env", "resources")
    if "{{" in json.dumps([container["image"], container.get("resources")]):
        reject(name, "an image or an amount of resources that is computed while the pipeline runs")
    main = {
        "name": "main",
        "image": container["image"],
        "command": ["python3", "-c", escape(Path(launcher.__file__).read_text()),
                    escape(json.dumps(launcher_task(name, component, container, sources)))],
        "args": sorted({f"{s['parameter']}=$(params.{s['parameter']})" for s in sources.values() if "parameter" in s}),
        "resources": resources_of(name, container.get("resources", {})),
    }
    return {
        "name": name,
        "files": sorted({source["step"] for source in sources.values() if "step" in source}),
        "retries": task.get("retryPolicy", {}).get("maxRetryCount", 0),
        "reuse": only(name, task.get("cachingOptions", {}), "enableCache").get("enableCache", False),
        "template": {"spec": {"containers": [main]}},
    }


def guarded(step, after, conditions):
    """Yields the step with its dependencies. A step has one `when`, so each further condition gets an empty step before it."""
    for number, condition in enumerate(conditions[:-1], 1):
        name, image = f"{step['name']}-if-{number}", step["template"]["spec"]["containers"][0]["image"]
        yield {"name": name, "after": after, "when": condition,
               "template": {"spec": {"containers": [{"name": "main", "image": image, "command": ["python3", "-c", "pass"]}]}}}
        after = [name]
    yield {**step, "after": after, **({"when": conditions[-1]} if conditions else {})}


def steps_of(compiled, group, scope, after=(), conditions=()):
    """Yields the steps for a group of tasks, which wait for `after` and run only if all `conditions` hold."""
    for name, task in group["tasks"].items():  # These come first, because their groups look like nested pipelines.
        only(name, task, "taskInfo", "componentRef", "inputs", "dependentTasks", "triggerPolicy", "cachingOptions", "retryPolicy")
        only(name, task.get("triggerPolicy", {}), "condition")
    for name, task in group["tasks"].items():
        component = compiled["components"][task["componentRef"]["name"]]
        sources = resolve(name, task, scope)
        own_after = sorted({*after, *task.get("dependentTasks", [])})
        own_conditions = [*conditions, *comparisons(name, task.get("triggerPolicy", {}).get("condition", ""), sources)]
        if "dag" not in component:
            executor = only(name, compiled["deploymentSpec"]["executors"][component["executorLabel"]], "container")
            yield from guarded(step_of(name, task, component, executor["container"], sources), own_after, own_conditions)
        elif re.fullmatch(r"condition(-branches)?-\d+", name):
            yield from steps_of(compiled, only(name, component["dag"], "tasks"), sources, own_after, own_conditions)
        else:
            reject(name, "a nested pipeline")


def parameter_of(name, definition):
    if "defaultValue" not in definition and definition.get("isOptional"):
        reject(f"the parameter {name}", "None as its default")
    if "defaultValue" not in definition:
        return {"name": name}
    default = {"constant": definition["defaultValue"], "type": definition["parameterType"]}
    return {"name": name, "value": launcher.to_text(launcher.value_of(default, {}))}


def convert(compiled):
    inputs = compiled["root"].get("inputDefinitions", {})
    if "artifacts" in inputs:
        reject("the pipeline", "an artifact as its input")
    definitions = inputs.get("parameters", {})
    scope = {name: {"parameter": name, "type": definition["parameterType"]} for name, definition in definitions.items()}
    steps = list(steps_of(compiled, compiled["root"]["dag"], scope))
    return {
        "apiVersion": "shoal.dev/v1",
        "kind": "Pipeline",
        "metadata": {"name": compiled["pipelineInfo"]["name"]},
        "spec": {"parameters": [parameter_of(*item) for item in definitions.items()], "steps": steps},
    }


def warn_of_unread_artifacts(compiled, steps):
    read = {name for step in steps for name in step.get("files", [])}
    for name, component in compiled["components"].items():
        if "artifacts" in component.get("outputDefinitions", {}) and name.removeprefix("comp-") not in read:
            print(f"convert.py: warning: no task reads the artifacts of {name.removeprefix('comp-')}, so they will not be kept",
                  file=sys.stderr)


def main():
    if len(sys.argv) != 2:
        sys.exit("usage: convert.py COMPILED.yaml | shoal apply -f -")
    try:
        compiled, *extensions = yaml.safe_load_all(Path(sys.argv[1]).read_text())
    except (OSError, ValueError, yaml.YAMLError) as error:
        sys.exit(f"convert.py: cannot read {sys.argv[1]}: {error}")
    if not isinstance(compiled, dict) or not str(compiled.get("schemaVersion")).startswith("2."):
        sys.exit(f"convert.py: {sys.argv[1]} was not compiled by the Kubeflow Pipelines SDK 2")
    for extension in extensions:
        only("the pipeline", extension or {})
    pipeline = convert(compiled)
    warn_of_unread_artifacts(compiled, pipeline["spec"]["steps"])
    json.dump(pipeline, sys.stdout, indent=2)


if __name__ == "__main__":
    main()
