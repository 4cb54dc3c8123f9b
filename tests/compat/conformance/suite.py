"""Runs cases of the Kubernetes end-to-end binary and enforces a time limit for each, which its framework lacks."""
import dataclasses
import json
import os
import re
import signal
import subprocess
import tempfile
import time

# Kubernetes has not created token Secrets since 1.24, but this release of the suite waits for one in each namespace.
BEHAVIOR_FLAGS = ['-e2e-verify-service-account=false']
OUTPUT_FLAGS = ['-ginkgo.v', '-ginkgo.noColor', '-dump-logs-on-failure=false', '-disable-log-dump']
# Cases that wait for minutes on purpose. Each gets its own process and a longer limit.
SLOW = re.compile(r'\[Slow\]|Probing container|StatefulSet|session affinity|NoExecuteTaint|using 0\.0\.0\.0|'
                  r'race condition|concurrent watches|CronJob should|return command exit codes|'
                  r'up and down services|implement service\.kubernetes\.io')
LIMIT_S, SLOW_LIMIT_S, SETUP_LIMIT_S, CLEANUP_LIMIT_S = 180, 420, 180, 20
SETUP_DONE = 'Cluster IP family'
# The end of a case: its verdict, or the report of a case that skipped itself.
PROGRESS = re.compile(r'(\{"msg":"(?:PASSED|FAILED) .*\})\n|S \[SKIPPING\](?s:.*?)\n-{30}\n')


@dataclasses.dataclass(frozen=True)
class Access:
    """How a process of the suite reaches the cluster."""
    kubeconfig: str
    flags: tuple = ()
    http_proxy: str = ''


@dataclasses.dataclass
class Result:
    name: str
    outcome: str  # pass, fail, timeout, skip, or error if the case did not run.
    seconds: float
    log: str

    def cause(self):
        """Returns the failure message in one line. Many messages are generic, so the preceding line of output follows."""
        if self.outcome == 'pass':
            return ''
        if self.outcome == 'skip':
            return normalize(self.log.rpartition('S [SKIPPING]')[2].split('\n\n')[1])
        found = re.search(r'FAIL: (.*?)\n\s*Full Stack Trace', self.log, re.S) or \
            re.search(r'(?:Failure|Panic) .*?\n(.*)', self.log, re.S)
        if not found:
            return normalize(self.log.strip().rpartition('\n')[2])[:600]
        message = normalize(re.sub(r'<\*.*?\n    }\n', '', found[1], flags=re.S))
        before = self.log[:found.start()].rpartition('\n')[0].strip().rpartition('\n')[2]
        return f'{message[:600]} (after: {normalize(before)[:300]})'


def normalize(text):
    return ' '.join(text.split())


def case_names(cache):
    """Returns the names of all conformance cases, from the list in the suite's source."""
    text = (cache / 'gopath/src/k8s.io/kubernetes/test/conformance/testdata/conformance.yaml').read_text()
    names = [normalize(name) for name in re.findall(r'^  codename: (.*?)\n  description:', text, re.S | re.M)]
    return [name[1:-1].replace("''", "'") if name.startswith("'") else name for name in names]


class Process:
    """One run of the binary. Starting it takes seconds of CPU time, so it usually runs several cases."""

    def __init__(self, cache, access, names, home):
        focus = '|'.join(' +'.join(map(re.escape, name.split())) for name in names)
        self.remaining = list(names)
        self.is_set_up = False
        self.text = ''  # The output since the last case ended.
        self.since = time.monotonic()
        with open(f'{home}/output', 'w') as output:
            self.child = subprocess.Popen(
                [cache / 'bin/e2e.test', '-provider=skeleton', f'-kubeconfig={access.kubeconfig}',
                 f'-kubectl-path={cache}/bin/kubectl', rf'-ginkgo.focus=\[Top Level\] +(?:{focus}) *$',
                 *BEHAVIOR_FLAGS, *OUTPUT_FLAGS, *access.flags],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                env={**os.environ, 'HOME': home, 'GOGC': '300', 'HTTP_PROXY': access.http_proxy})
        self.output = open(f'{home}/output', errors='replace')

    def _finish(self, name, outcome, log):
        self.remaining.remove(name)
        began, self.since = self.since, time.monotonic()
        return Result(name, outcome, self.since - began, log)

    def _read(self):
        self.text += self.output.read()
        if not self.is_set_up and SETUP_DONE in self.text:
            self.is_set_up, self.since = True, time.monotonic()
        while found := PROGRESS.search(self.text):
            if found[1]:
                verdict, name = normalize(json.loads(found[1])['msg']).split(' ', 1)
                outcome, log = 'pass' if verdict == 'PASSED' else 'fail', self.text[:found.start()]
            else:
                outcome, log = 'skip', self.text[:found.end()]
                name = self._current(log)
            self.text = self.text[found.end():]
            yield self._finish(name, outcome, log)

    def _is_overdue(self):
        limit_s = SLOW_LIMIT_S if any(map(SLOW.search, self.remaining)) else LIMIT_S
        return time.monotonic() - self.since > (limit_s if self.is_set_up else SETUP_LIMIT_S)

    def _current(self, log):
        """Returns the case in progress, whose name the output shows over several lines, or None."""
        letters = re.sub(r'\W', '', log)
        position, _, name = max((letters.rfind(re.sub(r'\W', '', name)), len(name), name) for name in self.remaining)
        return name if position >= 0 else None

    def results(self):
        """Yields at least one result. Cases after a crash or a timeout stay in `remaining`."""
        while True:
            has_exited = self.child.poll() is not None
            yield from self._read()
            if has_exited or self._is_overdue():
                break
            time.sleep(0.5)
        current = self._current(self.text) if self.remaining and self.is_set_up else None
        if current is not None:
            yield self._finish(current, 'fail' if has_exited else 'timeout', self.text)
        else:
            yield from [self._finish(name, 'error', self.text) for name in list(self.remaining)]

    def close(self):
        self.child.send_signal(signal.SIGINT)  # The suite then deletes its namespaces.
        try:
            self.child.wait(CLEANUP_LIMIT_S)
        except subprocess.TimeoutExpired:
            self.child.kill()
            self.child.wait()
        self.output.close()


def run(cache, access, names):
    """Yields exactly one result for each name."""
    while names:
        with tempfile.TemporaryDirectory() as home:
            process = Process(cache, access, names, home)
            try:
                yield from process.results()
            finally:
                process.close()
            names = process.remaining
