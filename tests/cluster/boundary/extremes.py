"""Derives extreme documents from a sample, for the inputs that no published schema describes."""
import pathlib
import re
import sys

DIFFERENTIAL = pathlib.Path(__file__).resolve().parents[2] / "compat/differential"
sys.path.append(str(DIFFERENTIAL))
from documents import copied, edited, places  # noqa: E402

QUANTITY = re.compile(r"\d+(m|Mi|Gi)")
# The limits of names, paths and header values. The short form tries only the first.
LENGTHS = (253, 254, 1024, 1025, 4096, 200000)
NUMBERS = (-1, 0, 65535, 1000000, 2**31 - 1, 2**31, 2**63 - 1)


def lengthened(text, length):
    """Pads a string so that a host name, a path or a list of addresses keeps its form."""
    if text[:1].isdigit():
        return ",".join([text] * (length // (len(text) + 1)))
    return text.ljust(length, "a")


def numbered(item, number):
    """Returns a copy of a list's item that differs from the other copies, unless it names an object."""
    if isinstance(item, str):
        return f"x{number}{item}"
    is_own_name = isinstance(item, dict) and "name" in item and ("value" in item or "protocol" in item)
    return {**item, "name": f"x{number}"} if is_own_name else item


def repeated(items, count):
    return items + [numbered(items[0], number) for number in range(len(items), count)]


def values_for(value, counts, full):
    """Yields a label and a replacement: the wrong type, empty, and large. Lists and maps get `counts` entries."""
    yield "wrong type", [7] if isinstance(value, int) else 7
    if full or not isinstance(value, (str, int)):
        yield "empty", type(value)()
    if isinstance(value, list):
        yield from [("wrong items", [7, None, [], {}])] * full
        yield from ((f"{count} items", repeated(value, count)) for count in counts if value)
    elif isinstance(value, dict):
        yield from ((f"{count} members", {**{f"x{i}": "" for i in range(count)}, **value}) for count in counts[-1:] * full)
    elif isinstance(value, str) and QUANTITY.fullmatch(value):
        yield from ((quantity, quantity) for quantity in ("0", "1", "8Pi", "1m", "-1", "9e18")[:None if full else 3])
    elif isinstance(value, str):
        yield from ((f"{length} bytes", lengthened(value, length)) for length in LENGTHS[:None if full else 1])
        yield from [("control characters", value + "\r\né: \x7f\t%")] * full
    elif not isinstance(value, bool):
        yield from ((str(number), number) for number in (NUMBERS if full else (0, 65535)))


def documents(document, part, counts_of, full, seen):
    """Yields the path, a label and a copy of the document, for each extreme of each field that `part` has.

    `counts_of` returns the sizes to try for a list or map of that name. Paths in the set `seen` are skipped, and added to it.
    """
    for path, value in places(copied(part)):
        name = ".".join(key for key in path if isinstance(key, str)) + "[]" * isinstance(path[-1], int)
        if name not in seen:
            seen.add(name)
            for label, replacement in values_for(value, counts_of(path[-1]), full):
                yield name, label, edited(document, path, replacement)
