"""The shop's API: GET /items, and POST /orders with item=NAME. Orders are stored in the database. The list of items is
cached until the next order."""

import json
import os
import signal
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

import psycopg2
import redis

CACHED_S = 10  # also limits how long a list stays stale after a concurrent order
ITEMS = """select items.name, count(orders.id) as ordered
           from items left join orders on orders.item = items.name group by items.name order by items.name"""

cache = redis.Redis(host="cache", socket_timeout=1, socket_connect_timeout=1)


def query(text, *values):
    """Runs one statement on a new connection, so that the name is resolved again if the database has moved."""
    connection = psycopg2.connect(
        host="database", dbname="shop", user="shop", password=os.environ["DATABASE_PASSWORD"], connect_timeout=2
    )
    try:
        with connection, connection.cursor() as cursor:
            cursor.execute(text, values)
            return cursor.fetchall()
    finally:
        connection.close()


def items():
    """Returns the items as JSON, and their source. Falls back to the database if the cache is down."""
    try:
        if known := cache.get("items"):
            return known, "cache"
    except redis.RedisError as error:
        print(f"the cache is unavailable: {error}", flush=True)
    text = json.dumps({"items": [{"name": name, "ordered": ordered} for name, ordered in query(ITEMS)]}).encode()
    try:
        cache.set("items", text, ex=CACHED_S)
    except redis.RedisError:
        pass
    return text, "database"


def order(item):
    """Returns the ID of the new order, or None if the item does not exist."""
    rows = query("insert into orders (item) select name from items where name = %s returning id", item)
    try:
        cache.delete("items")
    except redis.RedisError:
        pass
    return rows[0][0] if rows else None


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/healthz":
            return self.answer(200, b"{}")
        if self.path != "/items":
            return self.answer(404, b'{"error": "there are /items and /orders"}')
        try:
            text, source = items()
        except psycopg2.OperationalError as error:
            return self.fail(error)
        return self.answer(200, text, source)

    def do_POST(self):
        body = self.rfile.read(min(int(self.headers.get("Content-Length", 0)), 1000)).decode(errors="replace")
        item = parse_qs(body).get("item", [""])[0]
        if self.path != "/orders":
            return self.answer(404, b'{"error": "orders go to /orders"}')
        try:
            number = order(item)
        except psycopg2.OperationalError as error:
            return self.fail(error)
        if number is None:
            return self.answer(422, json.dumps({"error": f"there is no item {item!r}"}).encode())
        return self.answer(201, json.dumps({"order": number, "item": item}).encode())

    def fail(self, error):
        print(f"the database is unavailable: {error}", flush=True)
        self.answer(503, b'{"error": "the database is unavailable; try again"}')

    def answer(self, status, body, source="api"):
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body) + 1))
        self.send_header("Shop-Source", source)
        self.end_headers()
        self.wfile.write(body + b"\n")

    def log_request(self, code="-", size="-"):
        if self.path != "/healthz":
            super().log_request(code, size)


# PID 1 in a container ignores SIGTERM unless it installs a handler.
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
ThreadingHTTPServer(("", 8080), Handler).serve_forever()
