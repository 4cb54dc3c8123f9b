"""Sends HTTPS requests until SIGTERM: https_load.py ROOTS HOST[/PATH] ADDRESS...

Each address gets two clients. One keeps a single connection and never reconnects. The other connects for each request.
Both verify the certificate. Prints each failure, and then "N requests, M failed, K certificates", where K is the smallest
number of distinct certificates that an address has served.
"""

import http.client
import signal
import socket
import ssl
import sys
import threading

ROOTS, URL, *ADDRESSES = sys.argv[1:]
HOST, _, PATH = URL.partition("/")
context = ssl.create_default_context(cafile=ROOTS)
stop = threading.Event()
results = []
serials = {address: set() for address in ADDRESSES}


def connect(address):
    connection = http.client.HTTPConnection(HOST)
    connection.auto_open = False
    connection.sock = context.wrap_socket(socket.create_connection((address, 443), 20), server_hostname=HOST)
    serials[address].add(connection.sock.getpeercert()["serialNumber"])
    return connection


def run(address, keeps):
    connection = None
    while not stop.wait(0.1):
        try:
            connection = connection or connect(address)
            connection.request("GET", "/" + PATH)
            response = connection.getresponse()
            response.read()
            failure = None if response.status == 200 else f"status {response.status}"
        except (OSError, http.client.HTTPException) as error:
            failure = repr(error)
        results.append(failure)
        if failure:
            print(address, failure, flush=True)
        if connection and (failure or not keeps):
            connection.close()
            connection = None


signal.signal(signal.SIGTERM, lambda *_: stop.set())
threads = [threading.Thread(target=run, args=(address, keeps)) for address in ADDRESSES for keeps in (True, False)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
print(f"{len(results)} requests, {sum(map(bool, results))} failed, {min(map(len, serials.values()))} certificates")
