"""A WebSocket client that shows every frame, for the tests of subprotocols."""
import base64
import socket
import ssl

TEXT, BINARY, CLOSE, PING, PONG = 1, 2, 8, 9, 10
TOKEN_PROTOCOL = "base64url.bearer.authorization.k8s.io."
TIMEOUT_S = 30


def token_protocol(token):
    return TOKEN_PROTOCOL + base64.urlsafe_b64encode(token.encode()).decode().rstrip("=")


class Socket:
    """Sends the handshake. `code` and `headers` hold the response. `more` adds headers, and None removes one."""

    def __init__(self, host, token, path, protocols=(), method="GET", **more):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        self.socket = context.wrap_socket(socket.create_connection((host, 6443), TIMEOUT_S))
        headers = {"Host": host, "Origin": f"https://{host}", "Authorization": f"Bearer {token}", "Connection": "Upgrade",
                   "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "MDEyMzQ1Njc4OWFiY2RlZg==",
                   "Sec-WebSocket-Protocol": ", ".join(protocols) or None, **more}
        lines = [f"{method} {path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items() if value is not None)]
        self.socket.sendall("\r\n".join([*lines, "", ""]).encode())
        self.input = self.socket.makefile("rb")
        self.code = int(self.input.readline().split()[1])
        self.headers = {}
        while line := self.input.readline().decode().strip():
            name, _, value = line.partition(":")
            self.headers[name.lower()] = value.strip()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def handshake(self):
        return {"code": self.code, "protocol": self.headers.get("sec-websocket-protocol", "")}

    def send(self, opcode, data=b""):
        assert len(data) < 126
        self.socket.sendall(bytes([0x80 | opcode, 0x80 | len(data), 0, 0, 0, 0]) + data)

    def receive(self):
        """Returns the opcode and the payload of the next frame. The end of the connection counts as a close frame."""
        head = self.input.read(2)
        if len(head) < 2:
            return CLOSE, b""
        length = head[1] if head[1] < 126 else int.from_bytes(self.input.read(2 if head[1] == 126 else 8), "big")
        return head[0] & 0x0f, self.input.read(length)

    def messages(self):
        """Yields the text and binary messages up to the end."""
        while (frame := self.receive())[0] != CLOSE:
            if frame[0] in (TEXT, BINARY):
                yield frame
