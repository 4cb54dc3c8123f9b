"""Stores each sequence with its outcomes on Kubernetes, as one line of JSON. An outcome has only the fields that changed."""
import gzip
import json
from pathlib import Path

from manifests import merge_patch, pruned

FILE = Path(__file__).parent / 'recordings.jsonl.gz'


def load():
    """Returns (steps, outcomes) by name."""
    recordings = {}
    for name, steps, patches in map(json.loads, gzip.decompress(FILE.read_bytes()).splitlines() if FILE.exists() else []):
        outcomes = [{}]
        for patch in patches:
            outcomes.append(pruned({**outcomes[-1], **patch}))
        recordings[name] = steps, outcomes[1:]
    return recordings


def save(recordings):
    lines = (json.dumps([name, steps, list(map(merge_patch, [{}, *outcomes], outcomes))], sort_keys=True, separators=(',', ':'))
             for name, (steps, outcomes) in sorted(recordings.items()))
    temporary = FILE.with_suffix('.new')
    temporary.write_bytes(gzip.compress('\n'.join(lines).encode(), mtime=0))
    temporary.replace(FILE)
