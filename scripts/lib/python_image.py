"""Packs the running Python as the image shoal.example/python:3, so that the demo needs no registry.

    python3 -B -S python_image.py ARCHIVE ARCHITECTURE SCRIPT...

The image has only the modules that the scripts import. It is a Docker archive with one layer, layer.tar.
"""

import encodings.idna  # The socket module loads it late.
import os
import sys

archive, architecture, *scripts = sys.argv[1:]
for script in scripts:
    sys.path[0] = os.path.dirname(script)
    __import__(os.path.basename(script).removesuffix(".py"))
files = {getattr(module, name, None) for module in sys.modules.values() for name in ("__file__", "__cached__")}
files = {file for file in files if file and file.startswith(os.path.dirname(os.__file__)) and os.path.exists(file)}

import hashlib, io, json, re, subprocess, tarfile  # These stay out of the image.

programs = [sys.executable, *(file for file in files if file.endswith(".so"))]
files |= {sys.executable, *re.findall(r"(/\S+) \(0x", subprocess.check_output(["ldd", *programs], text=True))}
layer = io.BytesIO()
with tarfile.open(fileobj=layer, mode="w", dereference=True, format=tarfile.GNU_FORMAT) as tar:
    for file in sorted(files):
        tar.add(file)
config = {"architecture": architecture, "os": "linux", "config": {"Env": ["PATH=/usr/bin"]},
          "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer.getvalue()).hexdigest()]}}
manifest = [{"Config": "config.json", "RepoTags": ["shoal.example/python:3"], "Layers": ["layer.tar"]}]
with tarfile.open(archive, "w") as tar:
    for name, data in [("manifest.json", json.dumps(manifest).encode()), ("config.json", json.dumps(config).encode()),
                       ("layer.tar", layer.getvalue())]:
        entry = tarfile.TarInfo(name)
        entry.size = len(data)
        tar.addfile(entry, io.BytesIO(data))
