"""Just enough of PostgreSQL's protocol for simple queries without a password.

See "Frontend/Backend Protocol" in the PostgreSQL manual.
"""
import socket
import struct

PROTOCOL_3_0 = 3 << 16


class Connection:
    """Every failure, including an error response of the server, raises OSError."""

    def __init__(self, path, timeout_s):
        self.socket = socket.socket(socket.AF_UNIX)
        self.input = self.socket.makefile('rb')
        try:
            self.socket.settimeout(timeout_s)
            self.socket.connect(path)
            self._exchange(b'', struct.pack('!I', PROTOCOL_3_0) + b'user\0postgres\0\0')
        except OSError:
            self.close()
            raise

    def close(self):
        self.input.close()
        self.socket.close()

    def server_pid(self):
        return struct.unpack('iII', self.socket.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]

    def query(self, text):
        """Returns the first column of each row. A statement is committed when this returns."""
        return self._exchange(b'Q', text.encode() + b'\0')

    def _read(self, size):
        data = self.input.read(size)
        if len(data) < size:
            raise OSError('the server closed the connection')
        return data

    def _exchange(self, kind, body):
        self.socket.sendall(kind + struct.pack('!I', len(body) + 4) + body)
        rows = []
        while True:
            kind, size = struct.unpack('!cI', self._read(5))
            body = self._read(size - 4)
            if kind == b'E':
                raise OSError(next(field[1:] for field in body.split(b'\0') if field[:1] == b'M').decode())
            if kind == b'D':
                rows.append(body[6:].decode())
            if kind == b'Z':
                return rows
