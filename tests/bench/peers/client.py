"""A minimal HTTP/1.1 client for all systems. It shares their CPUs, so it must be cheap."""
import json
import socket
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor

CLIENTS = 8
_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
_tls.check_hostname = False  # The server is a machine that this run created.
_tls.verify_mode = ssl.CERT_NONE


class Rejected(Exception):
    def __init__(self, status, what):
        super().__init__(f'{status}: {what}')
        self.status = status


class Connection:
    def __init__(self, host, port=None, token=None, timeout=120):
        """Without a port, `host` is the path of a Unix socket."""
        if port:
            self.socket = socket.create_connection((host, port), timeout=5)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        else:
            self.socket = socket.socket(socket.AF_UNIX)
            self.socket.connect(host)
            host, port = 'localhost', 80
        self.socket.settimeout(timeout)
        if token:
            self.socket = _tls.wrap_socket(self.socket)
        self.file = self.socket.makefile('rb', 1 << 16)
        self.head = f'Host: {host}:{port}\r\nAccept: application/json\r\n' + (f'Authorization: Bearer {token}\r\n' if token else '')
        self.headers = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        try:
            socket.socket.shutdown(self.socket, socket.SHUT_RDWR)
        except OSError:
            pass
        self.socket.close()

    def send(self, method, path, body=None, kind='application/json'):
        data = b'' if body is None else json.dumps(body, separators=(',', ':')).encode()
        more = '' if body is None else f'Content-Type: {kind}\r\nContent-Length: {len(data)}\r\n'
        self.socket.sendall(f'{method} {path} HTTP/1.1\r\n{self.head}{more}\r\n'.encode() + data)
        self.asked = f'{method} {path}'

    def _pieces(self):
        line = self.file.readline()
        if not line:
            raise ConnectionError('closed before the response to ' + self.asked)
        self.status, self.headers = int(line.split()[1]), {}
        while line := self.file.readline().strip():
            name, _, value = line.partition(b':')
            self.headers[name.lower()] = value.strip()
        if b'content-length' in self.headers or self.status == 204:
            yield self.file.read(int(self.headers.get(b'content-length', 0)))
            return
        if self.headers.get(b'transfer-encoding') != b'chunked':
            yield from iter(self.file.read1, b'')
            return
        while size := int(self.file.readline(), 16):
            yield self.file.read(size)
            self.file.readline()
        self.file.readline()

    def receive(self):
        pieces = list(self._pieces())
        self.received_at = time.perf_counter()
        data = b''.join(pieces)
        if self.status >= 300:
            raise Rejected(self.status, f'{self.asked}: {data[:500].decode(errors="replace")}')
        return data

    def raw(self, *request):
        self.send(*request)
        return self.receive()

    def ask(self, *request):
        return json.loads(self.raw(*request) or 'null')

    def lines(self):
        """Yields the streamed response, which has one JSON document per line."""
        rest = b''
        for piece in self._pieces():
            if self.status >= 300:
                raise Rejected(self.status, f'{self.asked}: {piece[:500].decode(errors="replace")}')
            *whole, rest = (rest + piece).split(b'\n')
            yield from (json.loads(line) for line in whole if line)


class Table:
    """A table that a thread updates from an event stream. `digest(event)` returns (key, row or None) pairs.
    If the server closes the stream, the thread reconnects to `path + resume(last event)` a few times."""

    def __init__(self, connect, path, digest, resume):
        self.rows, self.changed, self.changed_at, self.failure, self.closed = {}, threading.Condition(), 0, None, False
        self.connect = connect
        self._open(path)
        threading.Thread(target=self._follow, args=(path, digest, resume), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.closed = True
        self.connection.close()

    def _open(self, path):
        self.connection = self.connect()
        self.connection.socket.settimeout(None)
        self.connection.send('GET', path)

    def _follow(self, path, digest, resume):
        failure, position = 'the server keeps closing it', ''
        try:
            for _ in range(10):
                for event in self.connection.lines():
                    with self.changed:
                        if event.get('type') == 'ERROR' and event['object']['code'] == 410:
                            print(f'# the watch of {path} expired, and starts again as an informer would', flush=True)
                            self.rows, position = {}, ''
                            break
                        for key, row in digest(event):
                            if row is None:
                                self.rows.pop(key, None)
                            else:
                                self.rows[key] = row
                        self.changed_at = time.time()
                        self.changed.notify_all()
                    position = resume(event) or position
                if self.closed:
                    return
                self._open(path + position)
        except Exception as error:  # wait() reports it.
            failure = repr(error)
        with self.changed:
            self.failure = failure
            self.changed.notify_all()

    def now(self):
        with self.changed:
            return list(self.rows.values())

    def wait(self, holds, seconds, what):
        """Returns the time of the event after which `holds(rows)` is true."""
        with self.changed:
            self.changed.wait_for(lambda: self.failure or holds(self.rows.values()), seconds)
            if holds(self.rows.values()):
                return self.changed_at
            raise TimeoutError(f'{what}: ' + (f'the event stream failed: {self.failure}' if self.failure else
                                              f'timed out after {seconds:.0f} s; {len(self.rows)} rows, such as {list(self.rows.values())[:3]}'))


class PolledTable:
    """Like Table, for an API without events. `digest(response)` returns the rows. It sends requests only while the caller
    waits, and less often if they are slow, because they take CPU time from the system."""

    def __init__(self, connect, path, digest):
        self.connection, self.path, self.digest = connect(), path, digest

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()

    def now(self):
        return self.digest(self.connection.ask('GET', self.path))

    def wait(self, holds, seconds, what):
        """Returns the time of the last request after which `holds(rows)` was false, so that polling never counts against the system."""
        end = (polled_at := time.time()) + seconds
        while (begun := time.time()) < end:
            if holds(rows := self.now()):
                return polled_at
            polled_at = begun
            time.sleep(min(0.25, max(0.02, 9 * (time.time() - begun))))
        raise TimeoutError(f'{what}: timed out after {seconds:.0f} s; {len(rows)} rows, such as {list(rows)[:3]}')


def in_parallel(connect, work, names, clients=CLIENTS):
    """Calls work(connection, name) for each name, over several connections."""
    def share(first):
        with connect() as connection:
            for name in names[first::clients]:
                work(connection, name)
    with ThreadPoolExecutor(clients) as pool:
        list(pool.map(share, range(clients)))


def until(attempt, seconds, what, pause=0.02):
    """Retries until the result is true. Connection errors count as false."""
    end, last = time.time() + seconds, None
    while time.time() < end:
        try:
            if result := attempt():
                return result
        except (OSError, Rejected) as error:
            last = error
        time.sleep(pause)
    raise TimeoutError(f'{what}: timed out after {seconds:.0f} s' + (f' ({last})' if last else ''))
