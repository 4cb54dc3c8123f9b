#!/usr/bin/env python3
"""Sends requests to URLs until SIGTERM, at a steady rate; then says how many there were and how many failed. Each failure
is told at once, with the time when its request began."""

import argparse
import collections
import http.client
import signal
import sys
import threading
import time
import urllib.parse

THREADS = 10


class Client(threading.Thread):
    """Asks for one URL; every second request has a body."""

    def __init__(self, number, url, pause_s, keeps, patience_s):
        super().__init__(daemon=True)
        self.url, self.pause_s, self.keeps, self.patience_s = url, pause_s, keeps, patience_s
        self.due = time.monotonic() + number * pause_s / THREADS
        self.count, self.failures, self.ended = 0, collections.Counter(), False

    def run(self):
        url, due = self.url, self.due
        connection = http.client.HTTPConnection(url.hostname, url.port or 80, timeout=self.patience_s)
        while not self.ended:
            began = time.time()
            wrong = self.ask(connection, url)
            if wrong is not None:
                self.failures[f"{url.netloc}: {wrong}"] += 1
                print(f"{began:.3f} {url.netloc}: {wrong}", flush=True)
            if wrong is not None or not self.keeps:
                connection.close()
            self.count += 1
            due = max(due + self.pause_s, time.monotonic() - 1)
            time.sleep(max(0, due - time.monotonic()))

    def ask(self, connection, url):
        """None, or what went wrong."""
        try:
            connection.request("GET", url.path or "/", b"body" if self.count % 2 else None)
            response = connection.getresponse()
            response.read()
            return None if response.status == 200 else f"status {response.status}"
        except (OSError, http.client.HTTPException) as error:
            return f"{type(error).__name__}: {error}"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keep", action="store_true", help="half of the clients keep their connections, as browsers do: "
                        "for servers that say when they close one")
    parser.add_argument("--patience", type=float, default=20, metavar="SECONDS", help="for one answer")
    parser.add_argument("rate", type=float, help="requests a second, of all clients together")
    parser.add_argument("urls", nargs="+", type=urllib.parse.urlsplit)
    options = parser.parse_args()
    clients = [Client(number, options.urls[number % len(options.urls)], THREADS / options.rate,
                      options.keep and number % 2 == 0, options.patience) for number in range(THREADS)]
    ending = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: ending.set())
    for client in clients:
        client.start()
    while not ending.wait(0.1):
        pass
    for client in clients:
        client.ended = True
    for client in clients:
        client.join()
    failed = sum(sum(client.failures.values()) for client in clients)
    print(f"{sum(client.count for client in clients)} requests, {failed} failed", flush=True)


main()
