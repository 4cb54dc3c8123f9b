"""A stand-in for the SDK's executor, which no distribution packages. It calls a component's function as the SDK does.

To test the real one, set SHOAL_KFP_SDK to the directory of an installed `kfp` package.
"""
import json
import sys
import types

options = dict(zip(sys.argv[1::2], sys.argv[2::2]))
request = json.loads(options["--executor_input"])
source = open(options["--component_module_path"]).read()
names = {}
exec("from __future__ import annotations\n" + source, names)


def artifacts(side):
    return {name: types.SimpleNamespace(path=value["artifacts"][0]["uri"], metadata=value["artifacts"][0].get("metadata", {}))
            for name, value in request[side]["artifacts"].items()}


outputs = artifacts("outputs")
function = names[options["--function_to_execute"]]
arguments = {**request["inputs"]["parameterValues"], **artifacts("inputs"), **outputs}
value = function(**{name: arguments[name] for name in function.__annotations__ if name != "return"})
with open(request["outputs"]["outputFile"], "w") as file:
    json.dump({"parameterValues": {} if value is None else {"Output": value},
               "artifacts": {name: {"artifacts": [{"uri": a.path, "metadata": a.metadata}]} for name, a in outputs.items()}}, file)
