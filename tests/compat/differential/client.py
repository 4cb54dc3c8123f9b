"""An HTTP client for a Kubernetes API server, and the transcript of its responses."""
import http.client
import json
import ssl
import time
import urllib.parse

JSON = "application/json"
PROTOBUF = "application/vnd.kubernetes.protobuf"
MERGE_PATCH = "application/merge-patch+json"
JSON_PATCH = "application/json-patch+json"
STRATEGIC_PATCH = "application/strategic-merge-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"
# The servers derive the default field manager from the User-Agent header.
MANAGER = "differential"
TIMEOUT_S = 60
# How long a controller may take to act.
SETTLE_S = 90


class Client:
    """One connection. A response is a dictionary with the keys "code", "type", "warnings" and "body"."""

    def __init__(self, host, token):
        self.host, self.token = host, token
        self.connection = self._connect()

    def _connect(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        return http.client.HTTPSConnection(self.host, 6443, context=context, timeout=TIMEOUT_S)

    def _send(self, connection, method, path, body, content_type, accept, query):
        headers = {"Authorization": f"Bearer {self.token}", "Accept": accept, "User-Agent": MANAGER}
        if body is not None:
            headers["Content-Type"] = content_type
            body = body if isinstance(body, bytes) else json.dumps(body).encode()
        connection.request(method, path + ("?" + urllib.parse.urlencode(query) if query else ""), body, headers)
        return connection.getresponse()

    def call(self, method, path, body=None, content_type=JSON, accept=JSON, **query):
        response = self._send(self.connection, method, path, body, content_type, accept, query)
        data = response.read()
        media_type = response.getheader("Content-Type", "").split(";")[0]
        # Kubernetes has no trusted namespaces.
        warnings = [text for text in response.headers.get_all("Warning", []) if "trusted with the nodes" not in text]
        return {"code": response.status, "type": media_type, "warnings": warnings,
                "body": json.loads(data) if media_type == JSON and data else None}

    def get(self, path, **query):
        return self.call("GET", path, **query)

    def wait(self, path, condition, **query):
        """Repeats a GET until the response satisfies the condition or time runs out. Returns the last response."""
        return self.repeat(lambda: self.get(path, **query), condition)

    @staticmethod
    def repeat(request, condition):
        """Like `wait`, for a function that sends any request."""
        deadline = time.monotonic() + SETTLE_S
        while True:
            response = request()
            if condition(response) or time.monotonic() > deadline:
                return response
            time.sleep(0.1)

    def watch(self, path, **query):
        """Opens a watch on a new connection. Returns a function that reads the events up to one of the given type."""
        connection = self._connect()
        response = self._send(connection, "GET", path, None, JSON, JSON, {"watch": "true", **query})

        def read_until(last_type):
            events = []
            try:
                while response.status == 200 and (not events or events[-1]["type"] != last_type):
                    events.append(json.loads(response.readline()))
            except (TimeoutError, ValueError):
                events.append({"type": "the watch ended early"})
            connection.close()
            return {"code": response.status, "events": events}
        return read_until
