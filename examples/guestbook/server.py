"""A guestbook. GET lists the guests, and POST adds one. The PG* environment variables select the database."""
import contextlib
import http.server

import psycopg2


def query(statement, *values):
    with contextlib.closing(psycopg2.connect(connect_timeout=5)) as connection, connection, connection.cursor() as cursor:
        cursor.execute(statement, values)
        return cursor.fetchall() if cursor.description else None


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        guests = query('SELECT name FROM guests ORDER BY id')
        self.send_response(200)
        self.send_header('Content-Type', 'text/plain; charset=utf-8')
        self.end_headers()
        self.wfile.write(('Guests: ' + ', '.join(name for name, in guests) + '\n').encode())

    def do_POST(self):
        size = min(max(int(self.headers.get('Content-Length', 0)), 0), 100)
        query('INSERT INTO guests (name) VALUES (%s)', self.rfile.read(size).decode(errors='replace'))
        self.do_GET()


# The lock keeps replicas that start together from creating the table twice.
query('SELECT pg_advisory_xact_lock(1); CREATE TABLE IF NOT EXISTS guests (id serial PRIMARY KEY, name text)')
http.server.ThreadingHTTPServer(('', 8000), Handler).serve_forever()
