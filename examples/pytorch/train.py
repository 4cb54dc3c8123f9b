"""Trains a model, alone or as one rank of a gang, and records it as a run in MLflow."""

import argparse
import os

import torch
import torch.distributed as dist

import model

parser = argparse.ArgumentParser()
parser.add_argument("--rate", type=float, required=True)
parser.add_argument("--width", type=int, required=True)
parser.add_argument("--steps", type=int, required=True)
options = parser.parse_args()

network = trained = model.build(options.width)
rank, ranks = int(os.environ.get("RANK", 0)), int(os.environ.get("WORLD_SIZE", 1))
if ranks > 1:
    dist.init_process_group("gloo")  # Shoal sets the variables with which the ranks find each other.
    trained = torch.nn.parallel.DistributedDataParallel(network)

torch.seed()  # Each rank draws its own data.
optimizer = torch.optim.Adam(trained.parameters(), lr=options.rate)
for _ in range(options.steps):
    points, labels = model.sample(128)
    optimizer.zero_grad()
    torch.nn.functional.cross_entropy(trained(points), labels).backward()
    optimizer.step()

if ranks > 1:
    dist.barrier()
    dist.destroy_process_group()

if rank == 0:
    import mlflow

    accuracy = model.accuracy(network)
    with mlflow.start_run(tags={"pipeline_run": os.environ["PIPELINE_RUN"]}) as run:
        mlflow.log_params({**vars(options), "ranks": ranks})
        mlflow.log_metric("accuracy", accuracy)
        torch.save({"run": run.info.run_id, "width": options.width, "weights": network.state_dict()}, "/tmp/model.pt")
        mlflow.log_artifact("/tmp/model.pt")
    if "SHOAL_OUTPUTS" in os.environ:  # A step of the Pipeline has outputs, but the gang does not.
        with open(os.environ["SHOAL_OUTPUTS"], "a") as outputs:
            print(f"accuracy={accuracy}", file=outputs)
