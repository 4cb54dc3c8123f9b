"""Runs one sequence on one engine."""
import contextlib
import json
import os
import re
import shutil
import subprocess
import time
from collections import Counter

import observe
from engines import COMMAND_TIMEOUT_S
from project import compose_file
from sequence import COMMANDS, FILE_EDITS, PROJECTS, Model, dependencies_of, parse

# Each project has ten ports. Shoal keeps a port for its namespace for 15 minutes, so they are reused as late as possible.
PORT_TENS = range(1000, 3000)
QUIET_S = 2
START_S = 1  # How long a task runs, and how long a service is unhealthy at first.
POLL_S = .25


def write_script(path, contents):
    return f'mkdir -p {os.path.dirname(path)} && echo {contents} >{path}'


def process_options(options):
    flags = {'user': '-u', 'workdir': '-w', 'env': '-e'}
    return [word for key, flag in flags.items() if key in options for word in (flag, f'MODE={options[key]}' if key == 'env' else options[key])]


def command_line(action):
    """Returns the arguments of `docker compose` and of `shoal compose`."""
    verb, _, name, _, options = action
    if verb == 'run':
        return ['run', '--rm', '-T', *process_options(options), name, 'probe', 'one-off']
    if verb == 'fetch':
        return ['cp', f'{name}:', '.']
    if verb == 'exec':
        write = f'{write_script(*options["write"].split(","))}; echo $?; ' if 'write' in options else ''
        script = f'{write}echo $(id -u):$(id -g) $PWD $MODE; exit {options.get("exit", 0)}'
        return ['exec', '-T', *process_options(options), *['--fetch'] * ('back' in options), name, 'sh', '-c', script]
    flags = {'recreate': ['--force-recreate'], 'orphans': ['--remove-orphans'], 'volumes': ['--volumes'],
             'scale': ['--scale', options.get('scale', '').replace(',', '=')], 'code': ['--exit-code-from', options.get('code')]}
    return [*['--profile', options.get('profile')] * ('profile' in options), verb, *['-d'] * (verb == 'up' and 'code' not in options),
            *(word for key in options for word in flags.get(key, [])), *filter(None, [name])]


class Session:
    def __init__(self, engine, scanner, parent, number, steps):
        self.engine, self.scanner, self.number, self.case = engine, scanner, number, f'c{os.getpid()}x{number}'
        self.directory = parent / self.case
        self.words = set(' '.join(steps).translate(str.maketrans('=,;:', '    ')).split())
        self.prefix, self.environment = '', {'HOME': str(self.directory), 'PATH': os.environ['PATH']}
        self.model, self.probes, self.log, self.mentions = Model(), [], [], {}
        self.action, self.results, self.starts = None, {}, Counter()

    def __enter__(self):
        self.directory.mkdir(parents=True)
        self.scanner.listeners[self.case] = self.on_start
        self.engine.open(self)
        return self

    def __exit__(self, *_):
        self.engine.close(self)
        del self.scanner.listeners[self.case]
        shutil.rmtree(self.directory)

    def ports_of(self, project):
        """Returns all digits but the last."""
        return str(PORT_TENS[(self.number * len(PROJECTS) + PROJECTS.index(project)) % len(PORT_TENS)])

    def running(self, name=None):
        return [probe for probe in self.probes if probe.is_alive() and name in (None, probe.name)]

    def on_start(self, probe):
        self.probes.append(probe)
        if self.action and self.action.verb in ('up', 'run'):
            self.check_order(probe)
        if probe.is_one_off:
            return
        self.starts[probe.name] += 1
        if 'TASK' in probe.environment:
            probe.send(f'sleep {START_S}; exit {probe.environment["TASK"]}')
        elif 'HEALTH' in probe.environment:
            probe.send(f'sleep {START_S}; : >/tmp/healthy')

    def check_order(self, probe):
        options = self.model.services(probe.project).get(probe.service, {})
        for other, condition in dependencies_of(options).items():
            if other == options.get('net'):  # The Compose file has only the implied dependency.
                continue
            name = f'{probe.project}/{other}'
            running = [found for found in self.running(name) if not found.is_one_off]
            if (condition == 'healthy' and not any(found.has('/tmp/healthy') for found in running) or
                    condition == 'completed' and (running or not any(found.name == name for found in self.probes))):
                self.results[f'{probe.name} early {other}'] = True

    def settle(self):
        """Waits until no process has started or exited for a while."""
        seen, deadline = None, time.monotonic() + COMMAND_TIMEOUT_S
        while time.monotonic() < deadline:
            running = self.running()
            is_starting = any('TASK' in probe.environment and not probe.is_one_off for probe in running)
            if (running, len(self.probes)) == seen and not is_starting and not self.engine.is_busy(self, len(running)):
                return
            seen = running, len(self.probes)
            time.sleep(QUIET_S)
        raise TimeoutError('the processes do not settle')

    # ---- Actions

    def edit_file(self, action, directory):
        path = directory / action.name
        if action.verb == 'mkdir':
            path.mkdir(parents=True, exist_ok=True)
        elif action.verb == 'delete' and path.is_dir():
            shutil.rmtree(path)
        elif action.verb == 'delete':
            path.unlink(missing_ok=True)
        else:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(f'{action.argument}\n')  # In place, because Docker mounts a file's inode.
            path.chmod(int(action.options.get('mode', '644'), 8))

    def request(self, action):
        script = {'write': lambda: write_script(action.argument, action.options['text']), 'erase': lambda: f'rm -f {action.argument}',
                  'exit': lambda: f'exit {action.argument}', 'hang': lambda: "trap '' TERM",
                  'sicken': lambda: 'rm /tmp/healthy; sleep 5'}[action.verb]()
        results = []
        for probe in self.running(f'{action.project}/{action.name}'):
            with contextlib.suppress(OSError):
                results.append(probe.request(script))
        return all(results) if results and action.verb in ('write', 'erase') else None

    def attend_one_off(self, action, process):
        while not (found := [probe for probe in self.running() if probe.is_one_off]):
            if process.poll() is not None:
                return
            time.sleep(POLL_S)
        self.settle()
        self.results |= observe.containers(self, found)
        if 'write' in action.options:
            self.results[f'{found[0].name}+run wrote'] = found[0].request(write_script(*action.options['write'].split(',')))
        found[0].send(f'exit {action.options.get("exit", 0)}')

    def run_command(self, action, directory, number):
        if not (command := self.engine.command(self, action.project, command_line(action))):
            return 0
        process = subprocess.Popen(command, cwd=directory, env=self.environment | {'PORTS': self.ports_of(action.project)}, text=True,
                                   stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        try:
            if action.verb == 'run':
                self.attend_one_off(action, process)
            output, errors = process.communicate(timeout=COMMAND_TIMEOUT_S)
        finally:
            process.kill()
        self.log[-1] += f'$ {" ".join(command[1:])}\n{output}{errors}'
        if action.verb == 'up':
            self.mentions.setdefault(action.project, set()).update(re.findall(r'^  ([a-z-]+): a service ', errors, re.M))
        if action.verb == 'exec':
            self.results[f'{action.project}/{action.name} output {number}'] = ' '.join(output.split())
        has_own_code = action.verb in ('run', 'exec') or 'code' in action.options
        return process.returncode if has_own_code else int(process.returncode != 0)

    def perform(self, action, number):
        self.model, self.action = self.model.after([action]), action
        directory = self.directory / 'projects' / self.model.directories[action.project]
        if not directory.exists():
            directory.mkdir(parents=True)
            (directory / '.env').write_text('VALUE=1\n')
        if action.verb in ('service', 'remove'):
            (directory / 'compose.yaml').write_text(json.dumps(compose_file(self.model.services(action.project), self.case, self.prefix), indent=1))
        elif action.verb == 'variable':
            (directory / '.env').write_text(f'VALUE={action.name}\n')
        elif action.verb in FILE_EDITS:
            self.edit_file(action, directory)
        elif action.verb in COMMANDS:
            self.results[f'{action.project} code {number}'] = self.run_command(action, directory, number)
        elif action.verb != 'copy':
            self.results[f'{action.project}/{action.name} result {number}'] = self.request(action)

    def step(self, text):
        self.results, self.starts = {}, Counter()
        self.log.append('')
        for number, action in enumerate(parse(text)):
            if number > 0 and self.action.verb in COMMANDS and self.action.project == action.project:
                self.settle()
            self.perform(action, number)

    def outcome(self):
        """Returns what can be observed once the step has settled."""
        while True:
            self.settle()
            running, count = self.running(), len(self.probes)
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                seen = observe.everything(self, running)
                if (self.running(), len(self.probes)) == (running, count):
                    seen |= self.results | {f'{name} started': starts for name, starts in self.starts.items()}
                    seen |= {f'{project} mentions': ' '.join(sorted(kinds)) for project, kinds in self.mentions.items()}
                    return {key: value for key, value in seen.items() if value not in (None, '')}
