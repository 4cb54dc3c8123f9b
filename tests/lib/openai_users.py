"""Four users who each use one model at a time, with OpenAI's client and without retries, and a page that lists the models.

    openai_users.py SECONDS SEED ADDRESS,... MODEL...

The arguments and the output are those of openai_load.py. The first user's first response from each model streams for STREAM_S. The
page keeps polling after the users have left. Its requests have the model "".
"""
import itertools
import json
import random
import socket
import sys
import threading
import time

import openai

USERS, STREAM_S, POLL_S, TIMEOUT_S = 4, 120, 40, 600
seconds, seed, addresses, models = int(sys.argv[1]), sys.argv[2], sys.argv[3].split(","), sys.argv[4:]
clients = {address: openai.OpenAI(base_url="https://llm.example.com/v1", max_retries=0, timeout=TIMEOUT_S) for address in addresses}
numbers, began = itertools.count(), time.monotonic()

# Each request chooses the node that its host name resolves to.
current, resolve, output = threading.local(), socket.getaddrinfo, threading.Lock()
socket.getaddrinfo = lambda _host, *rest: resolve(current.address, *rest)


def report(**fields):
    with output:
        print(json.dumps(fields), flush=True)


def request(model, check, *arguments):
    """`check` returns what is wrong, if anything."""
    current.address, number, status = random.choice(addresses), next(numbers), None
    report(id=number, model=model, kind=check.__name__, address=current.address, start=time.time(), error="no response")
    try:
        error = check(clients[current.address], *arguments)
    except Exception as exception:
        error, status = f"{exception!r}, caused by {exception.__cause__!r}", getattr(exception, "status_code", None)
    report(id=number, end=time.time(), error=error, status=status)


def complete(client, model, **options):
    return client.chat.completions.create(model=model, messages=[{"role": "user", "content": "Hello"}], temperature=0, **options)


def short(client, model):
    text = complete(client, model, max_tokens=8).choices[0].message.content
    return None if text == chr(ord("a") + models.index(model)) * 8 else f"wrong response: {text!r}"


def long(client, model):
    with complete(client, model, stream=True) as chunks:
        end = time.monotonic() + STREAM_S
        return None if any(time.monotonic() > end for _ in chunks) else "the stream has ended early"


def listing(client):
    listed = [model.id for model in client.with_options(timeout=10).models.list()]
    return None if listed == sorted(models) else f"wrong list: {listed}"


def use(user):
    for model in itertools.islice(itertools.cycle(models), user * len(models) // USERS, None):
        for check in long if user == 0 else short, short:
            if time.monotonic() > began + seconds:
                return
            request(model, check, model)
            time.sleep(random.uniform(1, 15))


random.seed(seed)
for user in range(USERS):
    threading.Thread(target=use, args=(user,)).start()
threading.Timer(seconds, report, kwargs={"done": True}).start()
while True:
    request("", listing)
    time.sleep(POLL_S)
