"""Defines the inventory, the text in a static binary that lists the third-party packages that it contains.

The first line is "shoal-inventory VERSION". Each further line is "NAME VERSION PURL", where PURL is a package URL
(ECMA-427). The text ends with a NUL byte. src/cmd/third_party_packages.c reads it too.
"""

import re
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

MARKER = "shoal-inventory"


class Component(NamedTuple):
    name: str
    version: str
    purl: str


def debian_component(package):
    """Converts the FIELDS of debian_packages.py."""
    name, version, architecture, source, source_version = package.split()
    release = re.search(r'^VERSION_ID="(\w+)"', Path("/etc/os-release").read_text(), re.M)
    distro = f"&distro=debian-{release[1]}" if release else ""  # Debian's unstable release has no number.
    # Debian tracks vulnerabilities by source package, which scanners read from `upstream`.
    qualifiers = f"arch={architecture}{distro}&upstream={quote(f'{source}@{source_version}')}"
    return Component(name, version, f"pkg:deb/debian/{quote(name)}@{quote(version)}?{qualifiers}")


def compiler_component(version):
    """Describes the runtime library of a compiler that is not Debian's."""
    return Component("libgcc", version, f"pkg:generic/gcc@{quote(version)}")


def npm_component(name, version):
    return Component(name, version, f"pkg:npm/{quote(name)}@{quote(version)}")


def format_lines(version, components):
    return [f"{MARKER} {version}", *map(" ".join, components)]


def read(binary):
    """Returns Shoal's version and the components in a binary, or None if it has no inventory. The binary is not run, so it
    may be for another platform."""
    found = re.search(rf"{MARKER} (\S+)\n((?:\S+ \S+ pkg:\S+\n)*)\0".encode(), binary.read_bytes())
    return found and (found[1].decode(), [Component(*line.split()) for line in found[2].decode().splitlines()])
