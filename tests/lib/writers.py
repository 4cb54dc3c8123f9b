"""Fills /data and keeps changing it, for tests/release/large-volumes: writers.py sqlite MIB | files COUNT

If /data is filled already, checks that it is complete and of one instant instead.
With a third argument, calls only that method and prints its result."""
import os
import pathlib
import random
import sqlite3
import sys
import time
import zlib

DATA = pathlib.Path('/data')
ROW_BYTES = 4000


def payload(number):
    """Differs for each number, but compresses well, which keeps the backups small."""
    return (b'%15d\n' % number) * (ROW_BYTES // 16)


class Database:
    """Each change moves one unit between two rows, so their sum stays 0."""

    def __init__(self, mib):
        self.count = (mib << 20) // 4096
        self.db = sqlite3.connect(DATA / 'db.sqlite')
        self.db.execute('PRAGMA journal_mode = WAL')

    def fill(self):
        self.db.execute('CREATE TABLE rows (id INTEGER PRIMARY KEY, balance, changes, payload)')
        for first in range(0, self.count, 10000):
            with self.db:
                self.db.executemany('INSERT INTO rows VALUES (?, 0, 0, ?)',
                                    ((i, payload(i)) for i in range(first, min(first + 10000, self.count))))

    def change(self, _):
        with self.db:
            for amount in 1, -1:
                self.db.execute('UPDATE rows SET balance = balance + ?, changes = changes + 1 WHERE id = ?',
                                (amount, random.randrange(self.count)))

    def rewrite(self):
        """Changes each page once, in random order."""
        rows = random.sample(range(self.count), self.count)
        for first in range(0, self.count, 2000):
            with self.db:
                self.db.executemany('UPDATE rows SET changes = changes + 2 WHERE id = ?', zip(rows[first:first + 2000]))

    def rewrites(self):
        return f'{self.verify() / self.count:g}'

    def verify(self):
        assert self.db.execute('PRAGMA quick_check').fetchall() == [('ok',)]
        count, balance, changes = self.db.execute('SELECT count(*), sum(balance), sum(changes) FROM rows').fetchone()
        assert (count, balance) == (self.count, 0), (count, balance)
        return changes // 2


class Files:
    """Change N replaces one file without a sync. At any instant, exactly the changes up to some N are there."""

    def __init__(self, count):
        self.count = count

    def path(self, index):
        return DATA / str(index % 500) / str(index)

    def index_of(self, change):
        return zlib.crc32(b'%d' % change) % self.count

    def fill(self):
        for index in range(self.count):
            self.path(index).parent.mkdir(exist_ok=True)
            self.path(index).write_bytes(payload(0))

    def change(self, number):
        (DATA / 'new').write_bytes(payload(number))
        (DATA / 'new').rename(self.path(self.index_of(number)))

    def verify(self):
        contents = (self.path(index).read_bytes() for index in range(self.count))
        found = [int(data[:16]) if data == payload(int(data[:16])) else -1 for data in contents]
        expected = [0] * self.count
        for change in range(1, max(found) + 1):
            expected[self.index_of(change)] = change
        assert found == expected
        return max(found)


def main():
    writer = {'sqlite': Database, 'files': Files}[sys.argv[1]](int(sys.argv[2]))
    if len(sys.argv) > 3:
        print(getattr(writer, sys.argv[3])() or 'done')
        return
    if (DATA / 'filled').exists():
        print('verified after', writer.verify(), 'changes', flush=True)
        pathlib.Path('/tmp/ready').touch()
        time.sleep(86400)
    pathlib.Path('/tmp/ready').touch()
    writer.fill()
    (DATA / 'filled').touch()
    os.sync()
    print('filled', flush=True)
    for number in range(1, 1 << 62):
        writer.change(number)
        time.sleep(0.02)


main()
