"""Keeps notes: app.py serve|migrate|report. The PG* environment variables select the database."""
import contextlib
import http.server
import pathlib
import sys

import psycopg2

TITLE = 'Notes'


def query(statement, *values):
    with contextlib.closing(psycopg2.connect(connect_timeout=5)) as connection, connection, connection.cursor() as cursor:
        cursor.execute(statement, values or None)
        return cursor.fetchall() if cursor.description else None


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        notes = query('SELECT body FROM notes ORDER BY id')
        self.send_response(200)
        self.send_header('Content-Type', 'text/plain; charset=utf-8')
        self.end_headers()
        self.wfile.write(f'{TITLE}: {", ".join(body for body, in notes)}\n'.encode())

    def do_POST(self):
        size = min(max(int(self.headers.get('Content-Length', 0)), 0), 100)
        query('INSERT INTO notes (body) VALUES (%s)', self.rfile.read(size).decode(errors='replace'))
        self.do_GET()


def serve():
    http.server.ThreadingHTTPServer(('', 8000), Handler).serve_forever()


def migrate():
    """Applies each new file, and records it in the same transaction."""
    query('CREATE TABLE IF NOT EXISTS migrations (number integer PRIMARY KEY)')
    for number, file in sorted((int(file.stem), file) for file in pathlib.Path('migrations').glob('*.sql')):
        if not query('SELECT 1 FROM migrations WHERE number = %s', number):
            query(f'INSERT INTO migrations VALUES ({number}); {file.read_text()}')
            print('applied', file.name)


def report():
    print('Number of notes:', query('SELECT count(*) FROM notes')[0][0])


{'serve': serve, 'migrate': migrate, 'report': report}[sys.argv[1]]()
