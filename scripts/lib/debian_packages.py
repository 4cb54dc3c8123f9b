"""Finds the Debian packages that files belong to."""

import shutil
import subprocess

FIELDS = "${Package} ${Version} ${Architecture} ${source:Package} ${source:Version}"
ARCHIVES = "var/cache/apt/archives"


def output(*command):
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


def inlined_headers(root):
    """Returns the headers with code that the linker does not see. Debian 13 has libbsd's in a directory per architecture."""
    patterns = ["xxhash.h", "bsd/sys/tree.h", "*-linux-gnu/bsd/sys/tree.h"]
    return {path.resolve() for pattern in patterns for path in (root / "usr/include").glob(pattern)}


def installed_package(name):
    """Returns a set with the FIELDS of that package, which is empty if it is not installed."""
    found = shutil.which("dpkg-query") and output("dpkg-query", "--show", "--showformat", FIELDS, name)
    return {found} if found else set()


def installed_owners(paths):
    # With a merged /usr, dpkg knows some files by their old path.
    names = {name: path for path in paths for name in (str(path), str(path).removeprefix("/usr"))}
    installed = output("dpkg-query", "--show", "--showformat", "${binary:Package} " + FIELDS + "\n")
    fields = dict(line.split(" ", 1) for line in installed.splitlines())
    for line in output("dpkg-query", "--search", *names).splitlines():
        packages, _, name = line.partition(": ")
        if name in names and (package := fields.get(packages.split(", ")[0])):
            yield names[name], package


def unpacked_owners(paths, sysroot):
    for deb in sorted((sysroot / ARCHIVES).glob("*-dev_*.deb")):
        for line in output("dpkg-deb", "--contents", deb).splitlines():
            if line.startswith("-") and (path := (sysroot / line.split()[5]).resolve()) in paths:
                yield path, output("dpkg-deb", "--show", "--showformat", FIELDS, deb)


def owners(paths, sysroot=None):
    """Maps each of the paths that is in a package, installed or unpacked in sysroot, to that package's FIELDS."""
    if not shutil.which("dpkg-query"):
        return {}
    return dict(installed_owners(paths)) | dict(unpacked_owners(paths, sysroot) if sysroot else ())
