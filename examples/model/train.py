"""Trains a model for the languages on the command line, and saves it as model.json.

If the variable CONFIG_MAP names a ConfigMap, the model is stored there instead."""

import http.client
import json
import math
import os
import pathlib
import random
import ssl
import sys

from model import features, predict, probabilities

ACCOUNT = pathlib.Path("/var/run/secrets/kubernetes.io/serviceaccount")
EPOCHS, LEARNING_RATE = 3, 0.05


def train(sentences):
    """Runs stochastic gradient descent on the words of the sentences."""
    words = [(language, word) for language, text in sentences for word in text.split()]
    model = {language: {} for language, _ in sentences}
    for epoch in range(1, EPOCHS + 1):
        random.Random(epoch).shuffle(words)
        loss = 0
        for label, word in words:
            predicted = probabilities(model, word)
            loss -= math.log(predicted[label]) / len(words)
            for gram in features(word):
                for language, weights in model.items():
                    weights[gram] = weights.get(gram, 0) + LEARNING_RATE * ((language == label) - predicted[language])
        print(f"epoch {epoch}: loss {loss:.3f}", flush=True)
    return {language: {gram: round(weight, 2) for gram, weight in weights.items()} for language, weights in model.items()}


def publish(model, name):
    api = http.client.HTTPSConnection(os.environ["KUBERNETES_SERVICE_HOST"], os.environ["KUBERNETES_SERVICE_PORT"],
                                      context=ssl.create_default_context(cafile=ACCOUNT / "ca.crt"))
    api.request("PATCH", f"/api/v1/namespaces/{(ACCOUNT / 'namespace').read_text()}/configmaps/{name}",
                json.dumps({"data": {"model.json": json.dumps(model)}}),
                {"Authorization": f"Bearer {(ACCOUNT / 'token').read_text()}", "Content-Type": "application/merge-patch+json"})
    response = api.getresponse()
    if response.status != 200:
        sys.exit(f"cannot store the model: {response.read().decode()}")


def main():
    rows = [line.split("\t") for line in pathlib.Path("sentences.tsv").read_text("utf-8").splitlines()]
    sentences = [row for row in rows if row[0] in sys.argv[1:]]
    held_out = sentences[::4]
    model = train([row for row in sentences if row not in held_out])
    correct = sum(predict(model, text)[0] == language for language, text in held_out)
    print(f"{', '.join(model)}: {correct} of {len(held_out)} unseen sentences are identified correctly")
    if config_map := os.environ.get("CONFIG_MAP"):
        publish(model, config_map)
    else:
        pathlib.Path("model.json").write_text(json.dumps(model))


if __name__ == "__main__":
    main()
