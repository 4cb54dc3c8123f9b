"""The client that writes to every PostgreSQL server that runs, and the two safety oracles.

It finds the servers by their sockets in a host directory. It therefore does not depend on Shoal's view of the cluster,
and it reaches both sides of a partition, as the clients of a real cluster together would.
"""
import contextlib
import itertools
import os
import signal
import threading
import time

import journal
import postgres

WRITE_INTERVAL_S = 0.1
TIMEOUT_S = 10


class Client:
    def __init__(self, directory, nodes, copies):
        self.nodes = {node.machine: node for node in nodes}
        self.copies = copies
        # The full path of a socket may be too long for connect().
        self.directory = f'/proc/self/fd/{os.open(directory, os.O_RDONLY)}'
        self.lock = threading.Lock()
        self.ids = itertools.count(1)
        self.acknowledged = {}  # the wall clock time of each row
        self.forfeited_count = 0  # rows that a failover or a restore was allowed to lose
        self.first_acknowledged_at = {}  # by server
        self.last_write_at = time.monotonic()  # when the newest acknowledged write was sent
        self.last_error = ''
        self.awaits_report = False  # A server lacks rows. The client does not write to it until that is explained.
        self.node = None  # where that write went
        threading.Thread(target=self._discover, daemon=True).start()

    def down_for_s(self):
        return time.monotonic() - self.last_write_at

    def _node_of(self, server):
        return self.nodes[server.split('-')[0]]

    def _connect(self, server):
        return contextlib.closing(postgres.Connection(f'{self.directory}/{server}/.s.PGSQL.5432', TIMEOUT_S))

    def _newest_server(self):
        with self.lock:
            return max(self.first_acknowledged_at, key=self.first_acknowledged_at.get)

    def _discover(self):
        known = set()
        while True:
            for server in set(os.listdir(self.directory)) - known:
                known.add(server)
                threading.Thread(target=self._serve, args=(server,), daemon=True).start()
            time.sleep(WRITE_INTERVAL_S)

    def _serve(self, server):
        """Writes to one start of one server until its socket is dead."""
        silent_since = time.monotonic()
        while time.monotonic() - silent_since < 60:
            try:
                with self._connect(server) as connection:
                    self._check_rows(server, connection)
                    while True:
                        self._write(server, connection)
                        time.sleep(WRITE_INTERVAL_S)
            except (FileNotFoundError, ConnectionRefusedError):
                pass
            except OSError as error:
                self.last_error = f'{server[:11]}: {error}'
                silent_since = time.monotonic()
            time.sleep(2 * WRITE_INTERVAL_S)

    def _check_rows(self, server, connection):
        """Oracle: a server has every acknowledged row, except those that Shoal has said may be lost."""
        with self.lock:
            expected = dict(self.acknowledged)
        connection.query('create table if not exists rows (id bigint)')
        missing = expected.keys() - set(map(int, connection.query('select id from rows')))
        if not missing:
            return
        first_at, last_at = min(map(expected.get, missing)), max(map(expected.get, missing))
        self.awaits_report = True
        allowed, reason = self.copies.may_lose(self._node_of(server)), None
        self.awaits_report = False
        if isinstance(allowed, str):
            reason = allowed
        elif first_at < allowed.since:
            reason = f'up to {allowed.since - first_at:.1f} s older than was shown or reported'
        elif last_at - first_at > allowed.span_s:
            reason = f'which span {last_at - first_at:.1f} s, although {allowed.span_s:.1f} s were reported'
        if reason:
            journal.report(f'{len(missing)} of {len(expected)} acknowledged rows are lost, {reason}: server {server[:11]} '
                           f'lacks rows between {min(missing)} and {max(missing)}')
        journal.detail(f'server {server[:11]} lacks {len(missing)} rows, which span {last_at - first_at:.1f} s: {allowed}')
        with self.lock:
            self.forfeited_count += len(missing)
            for row in missing:
                self.acknowledged.pop(row, None)

    def check_rows_now(self):
        """Checks the newest server again, at the end of a run."""
        server = self._newest_server()
        with self._connect(server) as connection:
            self._check_rows(server, connection)

    def kill_server(self):
        journal.detail(f'the server on {self.node} is killed')
        with self._connect(self._newest_server()) as connection:
            os.kill(connection.server_pid(), signal.SIGKILL)

    def _write(self, server, connection):
        """Oracle: once a newer server has acknowledged a write, no older one accepts another."""
        row, sent_at = next(self.ids), time.monotonic()
        connection.query(f'insert into rows values ({row})')
        with self.lock:
            self.acknowledged[row] = time.time()
            self.last_write_at, self.node = sent_at, self._node_of(server)
            own_start = self.first_acknowledged_at.setdefault(server, time.monotonic())
            for other, start in self.first_acknowledged_at.items():
                if own_start < start < sent_at:
                    journal.report(f'two servers accept writes at once: {server[:11]} and {other[:11]}')
