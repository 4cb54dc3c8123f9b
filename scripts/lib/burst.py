#!/usr/bin/env python3
"""Opens connections to port 80 of the addresses in turn, and then sends one request on each at once. Prints the count
of each status as JSON, and the seconds until the first and the last response."""

import argparse
import collections
import json
import resource
import selectors
import socket
import time


def read_status(client):
    try:
        return client.recv(4096)[9:12].decode() or "closed"
    except OSError as error:
        return type(error).__name__


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("count", type=int)
    parser.add_argument("host", help="the value of the Host header")
    parser.add_argument("addresses", nargs="+")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    clients = [socket.create_connection((options.addresses[number % len(options.addresses)], 80), 30)
               for number in range(options.count)]
    selector, statuses, seconds = selectors.DefaultSelector(), collections.Counter(), []
    began = time.monotonic()
    for client in clients:
        client.sendall(f"POST /healthz HTTP/1.1\r\nHost: {options.host}\r\n\r\n".encode())
        selector.register(client, selectors.EVENT_READ)
    while len(seconds) < len(clients) and (events := selector.select(90)):
        for key, _ in events:
            selector.unregister(key.fileobj)
            statuses[read_status(key.fileobj)] += 1
            seconds.append(time.monotonic() - began)
    print(json.dumps(statuses, separators=(",", ":")), f"{min(seconds):.3f} {max(seconds):.3f}")


if __name__ == "__main__":
    main()
