"""Finds the records in a state file, so that damage never lands on an unused page. The layout is LMDB's, on 64 bits."""
import random
import struct
import sys

HEADER_BYTES, NODE_BYTES = 16, 8
PAGE_SIZE_AT, FREE_LIST_AT, MAIN_TABLE_AT, TRANSACTION_AT = 40, 40, 88, 144  # in a meta page
ROOT_AT = 40  # in the description of a table
P_BRANCH, F_BIGDATA, F_SUBDATA = 1, 1, 2


def _number(data, kind, offset):
    return struct.unpack_from(kind, data, offset)[0]


def _walk(data, page_number, pages=None):
    """Yields the key, the flags and the offsets of the value of each record below a page. Lists the offsets of the pages by type."""
    if page_number < 0:  # The table is empty.
        return
    page_bytes = _number(data, 'I', PAGE_SIZE_AT)
    page = page_number * page_bytes
    page_flags, pointers_end = struct.unpack_from('HH', data, page + 10)
    if pages is not None:
        pages.setdefault('branch' if page_flags & P_BRANCH else 'leaf', []).append(page)
    for pointer in range(HEADER_BYTES, pointers_end, 2):
        node = page + _number(data, 'H', page + pointer)
        size_or_child, flags, key_bytes = struct.unpack_from('IHH', data, node)
        if page_flags & P_BRANCH:
            yield from _walk(data, size_or_child, pages)
            continue
        key_end = node + NODE_BYTES + key_bytes
        value = _number(data, 'q', key_end) * page_bytes + HEADER_BYTES if flags & F_BIGDATA else key_end
        if pages is not None and flags & F_BIGDATA:
            pages.setdefault('overflow', []).append(value - HEADER_BYTES)
        yield bytes(data[node + NODE_BYTES:key_end]), flags, range(value, value + size_or_child)


def _headers(data):
    """Returns the offsets of the older and the latest meta page."""
    return sorted((0, _number(data, 'I', PAGE_SIZE_AT)), key=lambda page: _number(data, 'Q', page + TRANSACTION_AT))


def tables(data):
    """Returns the records of each table that has any, as pairs of a key and the offsets of its value."""
    meta = _headers(data)[1]
    found = {}
    for name, flags, table in _walk(data, _number(data, 'q', meta + MAIN_TABLE_AT + ROOT_AT)):
        for key, _, value in _walk(data, _number(data, 'q', table.start + ROOT_AT)) if flags & F_SUBDATA else ():
            found.setdefault(name.decode(), []).append((key, value))
    return found


def targets(data):
    """Returns the offsets of the values for each kind of record, and the offsets of each kind of page."""
    older, meta = _headers(data)
    found = {'page:older-header': [older], 'page:latest-header': [meta]}
    catalog = _number(data, 'q', meta + MAIN_TABLE_AT + ROOT_AT)
    roots = {'catalog': catalog, 'free-list': _number(data, 'q', meta + FREE_LIST_AT + ROOT_AT)}
    roots |= {name.decode(): _number(data, 'q', table.start + ROOT_AT) for name, flags, table in _walk(data, catalog) if flags & F_SUBDATA}
    for name, root in roots.items():
        pages = {}
        for key, _, value in list(_walk(data, root, pages)):
            kind = key.split(b'/')[0].decode() if name in ('objects', 'meta') else key[:1].decode() if name == 'registers' else 'any'
            if name not in ('catalog', 'free-list'):
                found.setdefault(f'record:{name}:{kind}', []).append(value)
        found |= {f'page:{name}:{kind}': offsets for kind, offsets in pages.items()}
    return found


def main(path, target=None, seed=0):
    """Lists the targets of a file, or damages one: a record loses a bit, and a page is overwritten."""
    with open(path, 'r+b') as file:
        data = file.read()
        if target is None:
            print(*sorted(targets(data)), sep='\n')
            return
        chance = random.Random(f'{seed} {target}')
        place = chance.choice(targets(data)[target])
        offset = file.seek(place if target.startswith('page') else chance.choice(place))
        file.write(chance.randbytes(_number(data, 'I', PAGE_SIZE_AT)) if target.startswith('page')
                   else bytes([data[offset] ^ 1 << chance.randrange(8)]))


if __name__ == '__main__':
    main(*sys.argv[1:])
