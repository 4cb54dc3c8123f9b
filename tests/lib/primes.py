"""Counts the primes below ten million for tests/release/dask-ray: primes.py dask|ray

The tasks of the second half wait for the file /shared/continue, so that the test can cut the power while every worker is
in a task and holds results. Each task appends "SEGMENT POD" to /shared/started.
"""
import math
import os
import socket
import sys
import time

SEGMENTS = 40
# Ray keeps a result of this size on the worker's node. It would send a small one to the driver.
SEGMENT_SIZE = 250_000


def sieve(segment):
    with open('/shared/started', 'a') as started:
        started.write(f'{segment} {socket.gethostname()}\n')
    time.sleep(0.5)
    while segment >= SEGMENTS // 2 and not os.path.exists('/shared/continue'):
        time.sleep(0.5)
    first = segment * SEGMENT_SIZE
    is_prime = bytearray([1]) * SEGMENT_SIZE
    if segment == 0:
        is_prime[:2] = bytes(2)
    for factor in range(2, math.isqrt(first + SEGMENT_SIZE) + 1):
        start = max(factor * factor - first, -first % factor)
        is_prime[start::factor] = bytes(len(range(start, SEGMENT_SIZE, factor)))
    return bytes(is_prime)


def count(*sieves):
    return sum(is_prime.count(1) for is_prime in sieves)


def with_dask():
    from distributed import Client, wait
    client = Client('head:8786', timeout=300)
    client.wait_for_workers(2)
    sieves = client.map(sieve, range(SEGMENTS // 2))
    wait(sieves)
    sieves += client.map(sieve, range(SEGMENTS // 2, SEGMENTS))
    return client.submit(count, *sieves).result()


def with_ray():
    import ray
    ray.init('auto')
    while ray.cluster_resources().get('CPU', 0) < 2:
        time.sleep(1)
    task = ray.remote(sieve)
    sieves = [task.remote(segment) for segment in range(SEGMENTS // 2)]
    ray.wait(sieves, num_returns=len(sieves), fetch_local=False)
    sieves += [task.remote(segment) for segment in range(SEGMENTS // 2, SEGMENTS)]
    return ray.get(ray.remote(count).remote(*sieves))


print({'dask': with_dask, 'ray': with_ray}[sys.argv[1]](), 'primes')
