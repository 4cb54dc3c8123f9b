"""Identifies the language of a text by logistic regression. A model maps each language to its weights."""

import math


def features(text):
    """Returns the sequences of one to three characters."""
    text = f" {text.lower()} "
    return [text[i:i + size] for size in (1, 2, 3) for i in range(len(text) - size + 1)]


def probabilities(model, text):
    grams = features(text)
    scores = {language: sum(weights.get(gram, 0) for gram in grams) for language, weights in model.items()}
    odds = {language: math.exp(score - max(scores.values())) for language, score in scores.items()}
    return {language: value / sum(odds.values()) for language, value in odds.items()}


def predict(model, text):
    """Returns the most likely language and its probability."""
    return max(probabilities(model, text).items(), key=lambda item: item[1])
