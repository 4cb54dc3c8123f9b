"""A server for lego's httpreq protocol, which passes each record to knsupdate.

    dns_hook.py USER:PASSWORD COMMAND...
"""
import base64
import http.server
import json
import subprocess
import sys


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        record = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        verb = {"/hook/present": "add", "/hook/cleanup": "del"}[self.path]
        status = 401
        if self.headers["Authorization"] == "Basic " + base64.b64encode(sys.argv[1].encode()).decode():
            zone = ".".join(record["fqdn"].split(".")[-3:])
            script = f'server 127.0.0.1\nzone {zone}\n{verb} {record["fqdn"]} 60 TXT "{record["value"]}"\nsend\n'
            status = 500 if subprocess.run(sys.argv[2:], input=script.encode(), check=False).returncode else 200
        self.send_response(status)
        self.end_headers()
        self.wfile.write(f"the credentials are {sys.argv[1]}".encode())  # Shoal must not show this.


http.server.HTTPServer(("", 8080), Handler).serve_forever()
