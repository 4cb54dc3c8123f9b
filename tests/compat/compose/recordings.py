"""Stores each sequence with its outcomes, as one line of JSON. An outcome has only the entries that changed."""
import gzip
import json
from pathlib import Path

FILE = Path(__file__).parent / 'recordings.jsonl.gz'


def load(file):
    """Returns (steps, outcomes) by name."""
    recordings = {}
    for name, steps, patches in map(json.loads, gzip.decompress(file.read_bytes()).splitlines() if file.exists() else []):
        outcomes = [{}]
        for patch in patches:
            outcomes.append({key: value for key, value in (outcomes[-1] | patch).items() if value is not None})
        recordings[name] = steps, outcomes[1:]
    return recordings


def _patch(old, new):
    return {key: new.get(key) for key in old | new if old.get(key) != new.get(key)}


def save(file, recordings):
    lines = (json.dumps([name, steps, list(map(_patch, [{}, *outcomes], outcomes))], sort_keys=True, separators=(',', ':'))
             for name, (steps, outcomes) in sorted(recordings.items()))
    temporary = file.with_suffix('.new')
    temporary.write_bytes(gzip.compress('\n'.join(lines).encode(), mtime=0))
    temporary.replace(file)
