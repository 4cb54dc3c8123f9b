"""Links programs whose messages have other words, without compiling anything. tests/release/rewording uses it.

    reword.py link BUILD_DIRECTORY NEW_DIRECTORY TARGET...   links these targets in NEW_DIRECTORY
    reword.py compare ORDINARY REWORDED                      fails if two outputs differ in more than words

It replaces the letters of the string literals in copies of the object files. Each literal gets other letters, which depend
on its text and its source file, so one no longer contains or equals another. A linked program could not be changed in this
way, because the linker stores " is missing" as the end of "layer %s is missing". Lengths stay the same, so packets and
buffers fill as before. The new letters are capitals, by which `compare` recognizes them."""

import hashlib
import itertools
import json
import pathlib
import re
import shutil
import struct
import subprocess
import sys

# Any literal with a space counts as a message, and so does a single word that is the text of an error.
ONE_WORD_ERROR = re.compile(rb'\berror_set\w*\([^;"]*"([A-Za-z]+)"\)')
COMMAND_NAME = re.compile(rb'cli_command \w+ = \{\s*\.name = "([^"]*)"')
WORD = rb"[A-Za-z]{2,}"
# The parts of a message that stay: conversions, the placeholders of hints, and the codes that begin a warning.
SYNTAX = rb"%[-+ #0-9.*]*(?:\[[^]]*\]|[hlzjt]*[A-Za-z%])|\{[a-z]+\}|^(?:SecondWriter|Stranded\w+|Lockout): |^ObjectsLost\n"
# Literals that have a space but are meant for programs, as patterns for "SOURCE: LITERAL". This lists only those that the
# test needs, so other features, such as `shoal install`, do not work in a reworded program.
NOT_MESSAGES = re.compile(b"|".join([
    rb"\r\n|; charset=|: (Bearer|Basic) $",                       # HTTP
    rb'^\S+: [][{},]*"\w+":',                                     # JSON
    rb"-----|: ANY PRIVATE KEY",                                  # PEM
    rb": shoal [a-z ]+ \d$|^src/format/seal/at_rest.c: shoal ",   # the contexts of keys and hashes
    rb"^src/model/units/time_zones_table.c",
    rb"^src/api/audit/policy.c: apiVersion",
    rb"^src/node/runtime/seccomp/syscalls.c",
    rb"^src/node/runtime/(metrics/\w*usage|cgroup/freezer)\.c",   # the kernel's files
    rb"^src/node/runtime/child/propagation.c: (mnt_id| shared)",
    rb"^src/node/runtime/launch/confinement.c: profile ",         # AppArmor
    rb"nameserver %|nameserver $|\tlocalhost",                  # resolv.conf and hosts
]))

SHF_ALLOC, SHF_EXECINSTR, SHF_STRINGS, SHT_PROGBITS = 0x2, 0x4, 0x20, 1


def literals(elf):
    """Yields a match for each literal in the data sections of a 64-bit object file."""
    (table,), (count,) = struct.unpack_from("<Q", elf, 0x28), struct.unpack_from("<H", elf, 0x3C)
    for index in range(count):
        _, kind, flags, _, start, size, _, _, _, entry_size = struct.unpack_from("<IIQQQQIIQQ", elf, table + 64 * index)
        if kind != SHT_PROGBITS or flags & (SHF_ALLOC | SHF_EXECINSTR) != SHF_ALLOC:
            continue
        if flags & SHF_STRINGS:
            yield from re.compile(rb"[^\0]+").finditer(elf, start, start + size)
            continue
        # Arrays, and literals that the compiler copies in pieces of `entry_size`, are among other data.
        step = entry_size or size or 1
        for piece in range(start, start + size, step):
            runs = re.compile(rb"[\n -~]{12,}").finditer(elf, piece, piece + step)
            yield from (run for run in runs if re.search(rb"[a-z]{2} [a-z]{2}", run[0]))


def reword(text, seed):
    noise = hashlib.shake_128(seed).digest(len(text))
    result = bytearray(text)
    for match in re.finditer(SYNTAX + b"|(" + WORD + b")", text):
        for at in range(*match.span(1)):
            result[at] = ord("A") + (text.upper()[at] - ord("A") + 1 + noise[at] % 25) % 26
    return result


def reword_object(elf, name, source):
    """Returns the new content of an object file, and the number of messages in it."""
    result, count = bytearray(elf), 0
    errors, commands = ONE_WORD_ERROR.findall(source), COMMAND_NAME.findall(source)
    for literal in literals(elf):
        label = name.encode() + b": " + literal[0]
        if (b" " in literal[0] or literal[0] in errors) and literal[0] not in commands and not NOT_MESSAGES.search(label):
            text = reword(literal[0], label)
            result[literal.start():literal.end()] = text
            count += text != literal[0]
    return result, count


def link(build, new, targets):
    total = 0
    for unit in json.loads((build / "compile_commands.json").read_text()):
        old = build / unit["output"]
        if not unit["output"].startswith(("src/", "tests/sim/")) or not old.exists():
            continue
        elf = old.read_bytes()
        source = (build / unit["file"]).resolve()
        if unit["output"].startswith("src/") and not source.is_relative_to(build):  # Generated files have only tables.
            elf, count = reword_object(elf, re.sub(r".*?/src/", "src/", unit["file"], count=1), source.read_bytes())
            total += count
        (new / unit["output"]).parent.mkdir(parents=True, exist_ok=True)
        (new / unit["output"]).write_bytes(elf)
    for target in targets:
        command = subprocess.check_output(["ninja", "-C", build, "-t", "commands", "-s", target], text=True)
        for archive in re.findall(r" ((?:src|tests)/\S+\.a)\b", command):
            if not (build / archive).read_bytes().startswith(b"!<thin>"):
                sys.exit(f"{archive} has its own copies of the object files")
            shutil.copy(build / archive, new / archive)
        subprocess.run(re.sub(r"-Wl,-Map=\S+", "", command), shell=True, cwd=new, check=True)
    print(f"figures: {total} literals reworded")


def compare(ordinary, reworded):
    changed = 0
    for old, new in itertools.zip_longest(ordinary.read_bytes().splitlines(), reworded.read_bytes().splitlines(), fillvalue=b""):
        if old == new:
            continue
        if len(old) != len(new) or not all(a == b or (chr(a).isalpha() and chr(b).isupper()) for a, b in zip(old, new)):
            sys.exit(f"FAILED: the first difference is\n{old.decode(errors='replace')}\n{new.decode(errors='replace')}")
        changed += 1
    if changed == 0:
        sys.exit("FAILED: no message was reworded")


if __name__ == "__main__":
    paths = [pathlib.Path(argument).resolve() for argument in sys.argv[2:4]]
    {"link": lambda: link(*paths, sys.argv[4:]), "compare": lambda: compare(*paths)}[sys.argv[1]]()
