"""Clients of the API port, and the cluster administrator on the node."""

import http.client
import json
import socket
import ssl
import subprocess
import time

ADDRESS = ("127.0.0.1", 6443)
TLS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
TLS.check_hostname, TLS.verify_mode = False, ssl.CERT_NONE
TIMEOUT_S = 60


class Violation(Exception):
    pass


class Client:
    def __init__(self, token):
        self.token = token
        self.connection = None

    def request(self, method, path, body=None):
        """Returns the status and the text. Sets `retry_s` from Retry-After."""
        kind = "merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": f"application/{kind}"}
        while True:
            is_reused = self.connection is not None
            self.connection = self.connection or http.client.HTTPSConnection(*ADDRESS, timeout=TIMEOUT_S, context=TLS)
            try:
                self.connection.request(method, path, None if body is None else json.dumps(body), headers)
                response = self.connection.getresponse()
                self.retry_s = int(response.getheader("Retry-After", 0))
                return response.status, response.read().decode(errors="replace")
            except (ConnectionError, ssl.SSLError):
                self.close()
                if not is_reused:  # Otherwise the server has closed an idle connection.
                    raise

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def hold(self, path):
        """Opens a watch. Returns its socket, or None if it is rejected."""
        stream = TLS.wrap_socket(socket.create_connection(ADDRESS, TIMEOUT_S))
        stream.sendall(f"GET {path}?watch=true HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {self.token}\r\n\r\n".encode())
        if stream.recv(12).endswith(b"200"):
            return stream
        stream.close()
        return None


def shoal(*arguments, manifest=None):
    result = subprocess.run(["shoal", *arguments], input=manifest or "", capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise RuntimeError(f"shoal {' '.join(arguments)}: {result.stderr}")
    return result.stdout


def wait_for(what, condition, limit_s=180):
    end = time.monotonic() + limit_s
    while not condition():
        if time.monotonic() > end:
            raise Violation(f"waited in vain for {what}")
        time.sleep(0.5)
