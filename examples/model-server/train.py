"""Trains a classifier on scikit-learn's iris dataset, and writes it to model.joblib."""

import argparse
import os

import joblib
from sklearn.datasets import load_iris
from sklearn.ensemble import RandomForestClassifier
from sklearn.model_selection import cross_val_score

parser = argparse.ArgumentParser()
parser.add_argument("--trees", type=int, default=50)
parser.add_argument("--depth", type=int, help="of each tree; any without it")
options = parser.parse_args()

iris = load_iris()
forest = RandomForestClassifier(n_estimators=options.trees, max_depth=options.depth, random_state=1)
accuracy = cross_val_score(forest, iris.data, iris.target).mean()
joblib.dump({"forest": forest.fit(iris.data, iris.target), "names": list(iris.target_names)}, "model.joblib")
print(f"accuracy {accuracy:.3f}")
if "SHOAL_OUTPUTS" in os.environ:  # a step of a pipeline
    with open(os.environ["SHOAL_OUTPUTS"], "a") as outputs:
        print(f"accuracy={accuracy:.3f}", file=outputs)
