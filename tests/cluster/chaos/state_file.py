"""Finds the records in a state file, so that damage never lands on an unused page. The layout is LMDB's, on 64 bits."""
import struct

HEADER_BYTES, NODE_BYTES = 16, 8
PAGE_SIZE_AT, MAIN_TABLE_AT, TRANSACTION_AT = 40, 88, 144  # in a meta page
ROOT_AT = 40  # in the description of a table
P_BRANCH, F_BIGDATA, F_SUBDATA = 1, 1, 2


def _number(data, kind, offset):
    return struct.unpack_from(kind, data, offset)[0]


def _walk(data, page_number):
    """Yields the key, the flags and the offsets of the value of each record below a page."""
    if page_number < 0:  # The table is empty.
        return
    page_bytes = _number(data, 'I', PAGE_SIZE_AT)
    page = page_number * page_bytes
    page_flags, pointers_end = struct.unpack_from('HH', data, page + 10)
    for pointer in range(HEADER_BYTES, pointers_end, 2):
        node = page + _number(data, 'H', page + pointer)
        size_or_child, flags, key_bytes = struct.unpack_from('IHH', data, node)
        if page_flags & P_BRANCH:
            yield from _walk(data, size_or_child)
            continue
        key_end = node + NODE_BYTES + key_bytes
        value = _number(data, 'q', key_end) * page_bytes + HEADER_BYTES if flags & F_BIGDATA else key_end
        yield bytes(data[node + NODE_BYTES:key_end]), flags, range(value, value + size_or_child)


def tables(data):
    """Returns the records of each table that has any, as pairs of a key and the offsets of its value."""
    meta = max(0, _number(data, 'I', PAGE_SIZE_AT), key=lambda page: _number(data, 'Q', page + TRANSACTION_AT))
    found = {}
    for name, flags, table in _walk(data, _number(data, 'q', meta + MAIN_TABLE_AT + ROOT_AT)):
        for key, _, value in _walk(data, _number(data, 'q', table.start + ROOT_AT)) if flags & F_SUBDATA else ():
            found.setdefault(name.decode(), []).append((key, value))
    return found
