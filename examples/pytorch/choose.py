"""Finds the most accurate model that this run of the Pipeline has recorded in MLflow, and passes it to later steps."""

import os

import mlflow

(best,) = mlflow.search_runs(
    filter_string=f"tags.pipeline_run = '{os.environ['PIPELINE_RUN']}' and status = 'FINISHED'",
    order_by=["metrics.accuracy DESC"],
    max_results=1,
    output_format="list",
)
with open(os.environ["SHOAL_OUTPUTS"], "a") as outputs:
    print(f"model=runs:/{best.info.run_id}/model.pt", file=outputs)
    print(f"accuracy={best.data.metrics['accuracy']}", file=outputs)
