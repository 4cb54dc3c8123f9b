"""Prints the memory series of tests/release/soak, and exits with 1 unless each one levels off.

    plateau.py DURATION_SECONDS <SAMPLES

Each sample is a line "PROCESS SECONDS KIB TOMBSTONES". The first half of the run fills the bounded caches. Memory must
not grow from the third quarter to the fourth, except for the tombstones that a node must keep (docs/adr/0149).
"""
import collections
import sys

TOMBSTONE_BYTES = 300
TOMBSTONES_KEPT = 65536
# Freed pages return to the kernel once a minute, and the cache of decoded records varies by 0.5 MiB.
SLACK_KIB = 512
POINTS_COUNT = 12

duration = int(sys.argv[1])
series = collections.defaultdict(list)
for line in sys.stdin:
    process, *numbers = line.split()
    if len(numbers) != 3:
        sys.exit(f"{process} has exited")
    series[process].append([int(number) for number in numbers])


def level(samples, part, parts_count, tombstone_bytes=0):
    """Returns the lower quartile in one part of the run, which ignores the peaks of backups and rollouts."""
    values = sorted(kib - min(tombstones, TOMBSTONES_KEPT) * tombstone_bytes // 1024
                    for seconds, kib, tombstones in samples if seconds * parts_count // duration == part)
    return values[len(values) // 4] if values else float("nan")


grows = not series
for process, samples in sorted(series.items()):
    points = " ".join(f"{level(samples, part, POINTS_COUNT) / 1024:.1f}" for part in range(POINTS_COUNT))
    growth = level(samples, 3, 4, TOMBSTONE_BYTES) - level(samples, 2, 4, TOMBSTONE_BYTES)
    tombstones = f" without its {samples[-1][2]} tombstones" if samples[-1][2] else ""
    print(f"{process}: {points} MiB; {growth:+} KiB in the last quarter{tombstones}")
    grows = grows or not growth <= SLACK_KIB
sys.exit(f"memory grew by more than {SLACK_KIB} KiB" if grows else 0)
