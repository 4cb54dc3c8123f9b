"""Writes a Spark image as a Docker archive, from the host's Java: spark_image.py SPARK_HOME JOB.jar JAVA_OPTIONS FILE."""
import hashlib
import json
import platform
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).parent
sys.path.insert(0, str(HERE.parent / "kubelet"))
from images import add

JAVA = Path(shutil.which("java")).resolve().parent.parent


def libraries():
    listing = subprocess.run(["ldd", "/bin/bash", JAVA / "bin/java", JAVA / "lib/server/libjvm.so", JAVA / "lib/libzip.so"],
                             capture_output=True, text=True, check=True).stdout
    return {path for path in re.findall(r"(/\S+) \(0x", listing) if not path.startswith(str(JAVA))}


def write_layer(file, spark, job):
    with tarfile.open(fileobj=file, mode="w", dereference=True) as layer:
        add(layer, "tmp", kind=tarfile.DIRTYPE, mode=0o1777)
        add(layer, "etc/passwd", b"root:x:0:0::/tmp:/bin/bash\n", mode=0o644)
        add(layer, "opt/spark/RELEASE")
        for name in "bin/dirname", "bin/sh", "bin/ps", "bin/grep", "usr/bin/env":
            add(layer, name, kind=tarfile.SYMTYPE, linkname="/bin/busybox")
        java = [path for part in ("bin", "conf", "lib") for path in (JAVA / part).rglob("*") if path.is_file()]
        for path in "/bin/busybox", "/bin/bash", *libraries(), *java:
            layer.add(path)
        for part in "bin", "jars":
            layer.add(f"{spark}/{part}", f"opt/spark/{part}")
        layer.add(job, "opt/sum.jar")
        layer.add(HERE / "spark-entrypoint.sh", "opt/entrypoint.sh")


def main(spark, job, java_options, path):
    with tempfile.NamedTemporaryFile(dir=Path(path).parent) as layer, tarfile.open(path, "w") as archive:
        write_layer(layer, spark, job)
        layer.seek(0)
        config = json.dumps({
            "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()], "os": "linux",
            "config": {"Entrypoint": ["/opt/entrypoint.sh"], "WorkingDir": "/tmp",
                       "Env": ["PATH=/bin", "SPARK_HOME=/opt/spark", f"JAVA_HOME={JAVA}", f"JAVA_TOOL_OPTIONS={java_options}"]},
            "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.file_digest(layer, "sha256").hexdigest()]}}).encode()
        archive.add(layer.name, "layer.tar")
        add(archive, "config.json", config)
        add(archive, "manifest.json",
            json.dumps([{"Config": "config.json", "RepoTags": ["shoal.example/spark:1"], "Layers": ["layer.tar"]}]).encode())


main(*sys.argv[1:])
