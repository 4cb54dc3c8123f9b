"""Reports a measurement of time or memory beside its target: figures.py WHAT VALUE TARGET UNIT

Such a figure depends on the machine and its load, so it fails a test only at twice its target. Shell scripts call
expect_figure. Do not use this for a check of correctness.
"""
import sys

FAILURE_FACTOR = 2


def fails(value, target):
    return value >= FAILURE_FACTOR * target


def describe(value, target, unit):
    def text(number):
        return f"{round(number, 2 if number < 100 else None):g} {unit}"

    return f"{text(value)} ({'above the ' if value > target else ''}target {text(target)}, fails at {text(FAILURE_FACTOR * target)})"


def report(what, value, target, unit):
    """Prints a line in the format of results_figures."""
    print(f"figures: {what}: {describe(value, target, unit)}", flush=True)


def main(what, value, target, unit):
    report(what, float(value), float(target), unit)
    return fails(float(value), float(target))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
