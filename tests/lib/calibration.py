"""Scales limits on CPU time to the speed of this machine. Run it to print one measurement."""
import json
import statistics
import time
import timeit

# What measure_ms() returned on a 2 GHz Xeon, for which the limits are stated. Change it only together with the workload.
REFERENCE_MS = 24


def measure_ms():
    """Returns the CPU time of fixed work that uses none of Shoal's code. Like an agent, it allocates, hashes and copies."""
    document = {f"key-{number}": [f"value-{number}", {"number": number}] for number in range(10000)}
    samples = timeit.repeat(lambda: json.loads(json.dumps(document)), timer=time.thread_time, number=1, repeat=9)
    return statistics.median(samples) * 1000


def scale(limit):
    """Returns the limit for this machine under its current load. A faster machine keeps the stated limit."""
    return limit * max(1, measure_ms() / REFERENCE_MS)


if __name__ == "__main__":
    print(f"{measure_ms():.1f} ms; the reference is {REFERENCE_MS} ms")
