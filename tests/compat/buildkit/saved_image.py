"""Describes a saved image: its configuration, and the files that remain when its layers are applied."""

import hashlib
import io
import json
import posixpath
import subprocess
import tarfile

ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"
TEXT_BYTES_MAX = 1000  # Smaller files are recorded in full, so that a difference is readable.


def remove_below(files, directory):
    for path in [path for path in files if path.startswith(directory.rstrip("/") + "/")]:
        del files[path]


def describe_member(layer, member):
    contents = member.linkname
    if member.isfile():
        data = layer.extractfile(member).read()
        contents = data.decode(errors="replace") if len(data) <= TEXT_BYTES_MAX else hashlib.sha256(data).hexdigest()
    attributes = {name: value for name, value in member.pax_headers.items() if name.startswith("SCHILY.xattr.")}
    kind = "directory" if member.isdir() else "link" if member.issym() else "file" if member.isfile() else "special"
    return f"{kind} {member.mode & 0o7777:o} {member.uid}:{member.gid} {contents!r} {attributes or ''}".rstrip()


def apply_layer(files, data):
    if data.startswith(ZSTD_MAGIC):
        data = subprocess.run(["zstd", "-d"], input=data, stdout=subprocess.PIPE, check=True).stdout
    with tarfile.open(fileobj=io.BytesIO(data)) as layer:
        members = {posixpath.normpath("/" + member.name): member for member in layer}
        members.pop("/", None)
        for path, member in members.items():
            directory, name = posixpath.split(path)
            hidden = directory if name == ".wh..wh..opq" else posixpath.join(directory, name.removeprefix(".wh."))
            if not member.isdir():
                remove_below(files, hidden)
                if name != ".wh..wh..opq":
                    files.pop(hidden, None)
        for path, member in members.items():
            if member.islnk():
                first = posixpath.normpath("/" + member.linkname)
                files[path] = f"hard link to {first}"
            elif not posixpath.basename(path).startswith(".wh."):
                files[path] = describe_member(layer, member)


def describe(path):
    """Returns a flat dictionary. Empty members of the configuration are left out, and so are history and times."""
    with tarfile.open(path) as archive:
        manifest = json.load(archive.extractfile("manifest.json"))[0]
        document = json.load(archive.extractfile(manifest["Config"]))
        files = {}
        for layer in manifest["Layers"] or []:
            apply_layer(files, archive.extractfile(layer).read())
    config = {**document["config"], **{name: document.get(name) for name in ("os", "architecture", "author")}}
    return {**files, **{name: value for name, value in config.items() if value}}, document
