"""A proxy for two groups of the wider cases.

Some use a v1beta1 API, which Kubernetes removed in 1.25. The proxy renames the version and changes nothing else.
Others first check that the suite itself reaches a site on the Internet. The proxy responds in place of that site.
"""
import contextlib
import http.client
import http.server
import json
import re
import subprocess
import tempfile
import threading

import suite

BETA_CASES = re.compile(r'cronjob|DisruptionController|EndpointSlice', re.I)
INTERNET_CASES = re.compile(r'\[sig-network\] Networking ')
GROUPS = rb'(batch|policy|discovery\.k8s\.io)'
BETA_PATH = re.compile(rb'^/apis/' + GROUPS + rb'/v1beta1')
FORWARDED_HEADERS = 'Accept', 'Content-Type', 'User-Agent'


def rename(text, before, after):
    return re.sub(rb'("apiVersion": ?"' + GROUPS + rb')/' + before + b'"', rb'\1/' + after + b'"', text)


class Handler(http.server.BaseHTTPRequestHandler):
    def forward(self):
        if not self.path.startswith('/'):
            self.send_response(200)
            self.end_headers()
            return
        path, is_beta = BETA_PATH.subn(rb'/apis/\1/v1', self.path.encode())
        body = self.rfile.read(int(self.headers.get('Content-Length', 0)))
        headers = {name: self.headers[name] for name in FORWARDED_HEADERS if name in self.headers}
        with contextlib.closing(http.client.HTTPConnection(self.server.upstream)) as upstream:
            upstream.request(self.command, path.decode(), rename(body, b'v1beta1', b'v1') if is_beta else body, headers)
            response = upstream.getresponse()
            self.send_response(response.status)
            self.send_header('Content-Type', response.getheader('Content-Type', ''))
            self.end_headers()
            with contextlib.suppress(OSError, http.client.IncompleteRead):  # Either side may close a watch.
                for line in response:
                    self.wfile.write(rename(line, b'v1', b'v1beta1') if is_beta else line)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = forward

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def serve(kubectl, kubeconfig):
    """Yields a suite.Access for each group's pattern. `kubectl proxy` adds TLS and the credential."""
    with subprocess.Popen([kubectl, f'--kubeconfig={kubeconfig}', 'proxy', '--port=0'], stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True) as child, \
            http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler) as server, \
            tempfile.NamedTemporaryFile('w') as config:
        try:
            server.upstream = child.stdout.readline().split()[-1]
            url = f'http://127.0.0.1:{server.server_port}'
            threading.Thread(target=server.serve_forever, daemon=True).start()
            json.dump({'apiVersion': 'v1', 'kind': 'Config', 'current-context': 'beta',
                       'clusters': [{'name': 'beta', 'cluster': {'server': url}}],
                       'contexts': [{'name': 'beta', 'context': {'cluster': 'beta'}}]}, config)
            config.flush()
            yield {BETA_CASES: suite.Access(config.name, flags=('-kube-api-content-type=application/json',)),
                   INTERNET_CASES: suite.Access(kubeconfig, http_proxy=url)}
        finally:
            child.terminate()
