"""Adds pages to a Website by compare-and-swap through the local agent, until it gets SIGTERM.

Usage: website_writer.py WEBSITE PREFIX. Prints "added PAGE" for each acknowledged write, and "failed ..." for each
response other than a success or a conflict."""

import http.client
import itertools
import json
import signal
import socket
import sys
import time

PATH = "/apis/example.com/v1/namespaces/default/websites/" + sys.argv[1]
stopping = []


def call(method, body=None):
    """Returns the object, or None if the request fails."""
    connection = http.client.HTTPConnection("shoal")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.connect("/run/shoal/shoal.sock")
    connection.request(method, PATH, body and json.dumps(body), {"Content-Type": "application/json"})
    response = connection.getresponse()
    result = json.load(response)
    connection.close()
    if response.status not in (200, 409):
        print("failed", method, response.status, result["message"], flush=True)
    return result if response.status == 200 else None


signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
for number in itertools.takewhile(lambda _: not stopping, itertools.count()):
    page = f"{sys.argv[2]}-{number}"
    site = call("GET")
    time.sleep(0.3 - time.time() % 0.3)  # All writers read before the same instant, and then race.
    if site:
        site["spec"]["pages"][page] = "text"
        if call("PUT", site):
            print("added", page, flush=True)
