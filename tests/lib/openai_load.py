"""Sends skewed, bursty requests with OpenAI's client, without retries. Prints a JSON line as each starts and ends.

    openai_load.py SECONDS SEED ADDRESS,... MODEL...

The first model must respond with the letter a, the second with b, and so on. Model N gets 1/N as many bursts as the first.
Bursts arrive in the first BUSY_S of every CYCLE_S. In the rest, only the first model gets an occasional one.
The line {"done": true} follows SECONDS after the start. Requests may still be open then.
"""
import json
import random
import socket
import sys
import threading
import time

import openai

CYCLE_S, BUSY_S, TIMEOUT_S = 120, 50, 120
seconds, seed, addresses, models = int(sys.argv[1]), sys.argv[2], sys.argv[3].split(","), sys.argv[4:]
clients = {address: openai.OpenAI(base_url="https://llm.example.com/v1", max_retries=0, timeout=TIMEOUT_S) for address in addresses}
completions = {address: client.chat.completions for address, client in clients.items()}

# Each request chooses the node that its host name resolves to.
current, resolve, output = threading.local(), socket.getaddrinfo, threading.Lock()
socket.getaddrinfo = lambda _host, *rest: resolve(current.address, *rest)


def report(**fields):
    with output:
        print(json.dumps(fields), flush=True)


def request(number, model, address, tokens, stream):
    current.address, error = address, None
    report(id=number, model=model, address=address, start=time.time(), error="no response")
    try:
        response = completions[address].create(model=model, messages=[{"role": "user", "content": "Hello"}],
                                               max_tokens=tokens, temperature=0, stream=stream)
        parts = [choice.delta for chunk in response for choice in chunk.choices] if stream else [response.choices[0].message]
        text = "".join(part.content or "" for part in parts)
        if text != chr(ord("a") + models.index(model)) * tokens:
            error = f"wrong response: {len(text)} of {tokens} tokens, {text[:20]!r}"
    except Exception as exception:
        error = f"{exception!r}, caused by {exception.__cause__!r}"
    report(id=number, end=time.time(), error=error)


def schedule():
    """Yields the time and the model of each request."""
    for model in models:
        yield random.uniform(0, 20), model
    at = 0
    while at < seconds:
        if at % CYCLE_S < BUSY_S:
            model, = random.choices(models, [1 / (n + 1) for n in range(len(models))])
            gap = random.expovariate(1)
        else:
            model, gap = models[0], random.uniform(20, 25)  # A Job needs a GPU that has been idle for 10 s.
        for _ in range(random.choice((1, 1, 2, 4, 12))):
            yield at + random.uniform(0, 0.2), model
        at += gap


random.seed(seed)
began = time.monotonic()
for number, (at, model) in enumerate(sorted(schedule())):
    time.sleep(max(0, began + at - time.monotonic()))
    threading.Thread(target=request, args=(number, model, random.choice(addresses), random.choice((8, 8, 32, 32, 400)),
                                           random.random() < 0.5)).start()
time.sleep(max(0, began + seconds - time.monotonic()))
report(done=True)
