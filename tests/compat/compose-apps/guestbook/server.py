"""Adds the path of each request to a table, and responds with all rows."""
import http.server
import os

import psycopg2

connection = psycopg2.connect(os.environ['DATABASE_URL'])
connection.autocommit = True
cursor = connection.cursor()
cursor.execute('CREATE TABLE IF NOT EXISTS guests (name text PRIMARY KEY)')


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        cursor.execute('INSERT INTO guests VALUES (%s) ON CONFLICT DO NOTHING', [self.path[1:]])
        cursor.execute("SELECT string_agg(name, ' ' ORDER BY name) FROM guests")
        self.send_response(200)
        self.end_headers()
        self.wfile.write(cursor.fetchone()[0].encode())


http.server.HTTPServer(('', 8000), Handler).serve_forever()
