"""A Kubeflow pipeline that trains a model of house prices, and deploys it if it is accurate.

`python prices.py` compiles it to prices.yaml, with the Kubeflow Pipelines SDK 2.
"""
from kfp import compiler, dsl
from kfp.dsl import Dataset, Input, Model, Output

IMAGE = "python:3.12"


@dsl.component(base_image=IMAGE)
def prepare(houses: int, table: Output[Dataset]):
    with open(table.path, "w") as file:
        for i in range(houses):
            size = 50 + i * 37 % 150
            print(size, 3 * size + i * 7919 % 41, file=file)
    table.metadata["rows"] = houses


@dsl.component(base_image=IMAGE)
def train(table: Input[Dataset], model: Output[Model], tolerance: float = 0.1) -> float:
    import json
    import statistics

    rows = [[float(value) for value in line.split()] for line in open(table.path)]
    slope, base = statistics.linear_regression(*zip(*rows))
    with open(model.path, "w") as file:
        json.dump({"slope": round(slope, 1), "rows": table.metadata["rows"]}, file)
    return sum(abs(slope * size + base - price) < tolerance * price for size, price in rows) / len(rows)


@dsl.container_component
def deploy(model: Input[Model], note: str, receipt: dsl.OutputPath(str)):
    script = 'printf "%s: %s\\n" "$1" "$(cat "$0")" | tee "$2"'
    return dsl.ContainerSpec(image=IMAGE, command=["sh", "-c", script], args=[model.path, note, receipt])


@dsl.component(base_image=IMAGE)
def report(text: str):
    print(text)


@dsl.pipeline(name="prices")
def prices(houses: int = 200, least: float = 0.9, note: str = "deployed"):
    data = prepare(houses=houses)
    training = train(table=data.outputs["table"])
    training.set_accelerator_type("nvidia.com/gpu").set_accelerator_limit(1).set_memory_limit("512M").set_retry(2)
    accuracy = training.outputs["Output"]
    with dsl.If(accuracy >= least):
        deployment = deploy(model=training.outputs["model"], note=note).set_caching_options(False)
        report(text=deployment.outputs["receipt"])
    with dsl.Else():
        report(text=f"an accuracy of {accuracy} is too low")


if __name__ == "__main__":
    compiler.Compiler().compile(prices, "prices.yaml")
