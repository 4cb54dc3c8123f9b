#!/usr/bin/env python3
"""Sends requests to URLs at a steady rate until SIGTERM, and then prints how many were sent and how many failed. Each
failure is printed immediately, with the start time and the duration of its request."""

import argparse
import collections
import http.client
import signal
import sys
import threading
import time
import urllib.parse

THREADS = 10
SECONDS_MIN = 2  # Tests expect a minimum number of requests, however fast the change that they observe.


class Client(threading.Thread):
    """Requests one URL repeatedly. Every other request has a body."""

    def __init__(self, number, url, pause_s, keep_alive, timeout_s):
        super().__init__(daemon=True)
        self.url, self.pause_s, self.keep_alive, self.timeout_s = url, pause_s, keep_alive, timeout_s
        self.due = time.monotonic() + number * pause_s / THREADS
        self.count, self.failures, self.ended = 0, collections.Counter(), False

    def run(self):
        url, due = self.url, self.due
        connection = http.client.HTTPConnection(url.hostname, url.port or 80, timeout=self.timeout_s)
        while not self.ended:
            began = time.time()
            failure = self.send(connection, url)
            if failure is not None:
                self.failures[f"{url.netloc}: {failure}"] += 1
                print(f"{began:.3f} {url.netloc}: {failure} (after {time.time() - began:.3f} s)", flush=True)
            if failure is not None or not self.keep_alive:
                connection.close()
            self.count += 1
            due = max(due + self.pause_s, time.monotonic() - 1)
            time.sleep(max(0, due - time.monotonic()))

    def send(self, connection, url):
        """Sends one request. Returns None on success, or a description of the failure."""
        try:
            connection.request("GET", url.path or "/", b"body" if self.count % 2 else None)
            response = connection.getresponse()
            response.read()
            return None if response.status == 200 else f"status {response.status}"
        except (OSError, http.client.HTTPException) as error:
            return f"{type(error).__name__}: {error}"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keep", action="store_true", help="reuse connections in half of the clients, as browsers do; "
                        "the server must announce when it closes one")
    parser.add_argument("--patience", type=float, default=20, metavar="SECONDS", help="timeout for each response")
    parser.add_argument("rate", type=float, help="total requests per second")
    parser.add_argument("urls", nargs="+", type=urllib.parse.urlsplit)
    options = parser.parse_args()
    clients = [Client(number, options.urls[number % len(options.urls)], THREADS / options.rate,
                      options.keep and number % 2 == 0, options.patience) for number in range(THREADS)]
    ending = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: ending.set())
    for client in clients:
        client.start()
    time.sleep(SECONDS_MIN)
    while not ending.wait(0.1):
        pass
    for client in clients:
        client.ended = True
    for client in clients:
        client.join()
    failed = sum(sum(client.failures.values()) for client in clients)
    print(f"{sum(client.count for client in clients)} requests, {failed} failed", flush=True)


if __name__ == "__main__":
    main()
