#!/usr/bin/env python3
"""Turns the samples of run.sh into the table of docs/benchmarks.md: report.py <SAMPLES

A sample has these fields, separated by tabs: measurement, unit, system, value, and the four figures of `bystander_delays`.
"""

import collections
import statistics
import sys

HIGHER_IS_BETTER = "per second"


def number(value):
    return f"{value:,.0f}" if value >= 10 else f"{value:.2g}"


def verdict(unit, medians):
    """The bare host is a reference, and no alternative, if a container or proxy is among the others."""
    others = {system: value for system, value in medians.items() if system != "Shoal"}
    others = {system: value for system, value in others.items() if system != "bare host"} or others
    ratio = (max(others.values()) / medians["Shoal"] if HIGHER_IS_BETTER in unit else medians["Shoal"] / min(others.values()))
    if ratio == 0:
        return "Better"
    return "Equal" if 0.95 <= ratio <= 1.05 else f"{ratio:.1f}x worse" if ratio > 1 else f"{1 / ratio:.1f}x better"


values, delays = collections.defaultdict(lambda: collections.defaultdict(list)), collections.defaultdict(list)
for line in sys.stdin:
    measurement, unit, system, value, *figures = line.rstrip("\n").split("\t")
    values[measurement, unit][system].append(float(value))
    if system == "Shoal":
        delays[measurement, unit].append([float(figure) for figure in figures])

print("| Measurement | Shoal | Others | Against the best alternative | Bystander's DNS lookup | Bystander's `exec` |\n|---|---|---|---|---|---|")
for (measurement, unit), systems in values.items():
    medians = {system: statistics.median(samples) for system, samples in systems.items()}
    _, lookup_ms, _, exec_ms = map(max, zip(*delays[measurement, unit]))
    others = ", ".join(f"{system} {number(value)}" for system, value in medians.items() if system != "Shoal")
    print(f"| {measurement}, {unit} | {number(medians['Shoal'])} | {others} | {verdict(unit, medians)} | {number(lookup_ms)} ms | {number(exec_ms)} ms |")
