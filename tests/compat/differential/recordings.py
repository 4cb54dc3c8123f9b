"""Keeps the responses of the reference server, so that a later run can do without that server."""
import hashlib
import json
import pathlib

HERE = pathlib.Path(__file__).parent
# The files that determine which requests are sent.
SOURCES = ("client.py", "definitions.py", "discovery.py", "documents.py", "protobuf.py", "scenario.py", "subresources.py")


class Recordings:
    """One file for each resource. Its name changes whenever the requests for that resource may have changed."""

    def __init__(self, directory):
        self.directory = pathlib.Path(directory)
        self.sources = b"".join((HERE / name).read_bytes() for name in SOURCES)

    def _path(self, name, inputs):
        digest = hashlib.sha256(self.sources + json.dumps(inputs).encode()).hexdigest()
        return self.directory / f"{name}-{digest[:16]}.json"

    def load(self, name, inputs):
        """Returns the transcript, or None if there is none."""
        path = self._path(name, inputs)
        return json.loads(path.read_text(encoding="utf-8")) if path.exists() else None

    def save(self, name, inputs, transcript):
        self._path(name, inputs).write_text(json.dumps(transcript), encoding="utf-8")
