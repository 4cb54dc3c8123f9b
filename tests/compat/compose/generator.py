"""Creates random sequences. It leaves out what has no settled outcome under Docker, such as a service that keeps crashing."""
import random

from sequence import PROJECTS, Model, dependencies_of, mounts_of, parse

NETWORKS = ['default', 'default,back', 'back', 'default,inner', 'inner', 'default,shared', 'default,shared', 'shared', 'back,shared']
VOLUMES = ['data', 'data', 'data', 'data:ro', 'cache', 'anon', 'ext', 'common']
BINDS = ['./app', './app', './app', './app:ro', './conf:ro', './conf:ro', './conf', './app/sub', './app.ini:ro', './app.ini', './empty',
         './missing']
# The contents of a project's directory, which is created as far as a service mounts it.
TREES = {'app': ['file {} app/a 1', 'file {} app/run 1 mode=755', 'file {} app/sub/b 1', 'mkdir {} app/logs'],
         'conf': ['file {} conf/a 1', 'file {} conf/key 1 mode=600', 'file {} conf/state.db 1', 'mkdir {} conf/d'],
         'app.ini': ['file {} app.ini 1'], 'empty': ['mkdir {} empty']}


class Generator:
    def __init__(self, seed):
        self.random, self.model, self.steps, self.version = random.Random(seed), Model(), [], 1
        self.running = set()  # The (PROJECT, SERVICE) that probably run.
        self.trees, self.has_copy, self.project_count = set(), False, self.pick(1, 1, 1, 2, 2, 2, 2, 3)

    def pick(self, *choices):
        return self.random.choice(choices)

    def chance(self, probability):
        return self.random.random() < probability

    def some(self, **probabilities):
        """Returns a random subset of the options, each given as (PROBABILITY, VALUE...)."""
        return {key: self.pick(*values) for key, (probability, *values) in probabilities.items() if self.chance(probability)}

    def do(self, *words, **options):
        text = ' '.join([*filter(None, words), *(f'{key}={value}' for key, value in options.items())])
        self.model = self.model.after(parse(text))
        self.steps[-1].append(text)
        action, = parse(text)
        if action.verb in ('up', 'start', 'restart', 'stop', 'down', 'exit'):
            services = self.model.services(action.project)
            targets = {(action.project, name) for name in self.model.targets(action) if 'task' not in services[name]}
            ends = action.verb in ('stop', 'down', 'exit') or 'code' in options
            self.running = self.running - targets if ends else self.running | targets

    def new_version(self):
        self.version += 1
        return str(self.version)

    # ---- Projects

    def mounts(self):
        choices = self.random.sample(self.pick(VOLUMES, BINDS, VOLUMES + BINDS), self.pick(0, 1, 1, 1, 2, 2))
        return ','.join({choice.partition(':')[0]: choice for choice in choices}.values())

    def free_port(self, project):
        return self.pick(*sorted(set('12345') - {options.get('port') for options in self.model.services(project).values()}))

    def define(self, project, name, **options):
        self.do('service', project, name, **options)
        directory = self.model.directories[project]
        for mount in mounts_of(options):
            tree = (mount.source.split('/') + [''])[1]
            if tree in TREES and (directory, tree) not in self.trees:
                self.trees.add((directory, tree))
                for action in TREES[tree]:
                    self.do(action.format(project))

    def add_service(self, project, name):
        others = self.model.services(project) if project in self.model.directories else {}
        active = [other for other in others if 'profile' not in others[other]]
        hosts = [other for other in active if not others[other].keys() & {'net', 'replicas', 'task'}]
        options = self.some(restart=(.6, 'no', 'always', 'unless-stopped', 'on-failure', 'on-failure:1'), env=(.3, '1'),
                            dotenv=(.15, 'variable', 'file'), health=(.15, 'slow'))
        if mounts := self.mounts():
            options['mounts'] = mounts
        if active and self.chance(.4):
            other = self.pick(*active)
            options['needs'] = f'{other}:{"completed" if "task" in others[other] else "healthy" if "health" in others[other] else "started"}'
        if others and self.chance(.1):
            options['profile'] = 'tools'
        if hosts and not any('net' in other for other in others.values()) and self.chance(.25):
            options['net'] = self.pick('host', self.pick(*hosts))
        else:
            options |= self.some(networks=(.35 if self.project_count == 1 else .65, *NETWORKS), alias=(.2, 'api', 'api', 'my_api'))
            if self.chance(.12):
                options['replicas'] = '2'
            elif self.chance(.35):
                options['port'] = self.free_port(project) if others else '1'
            elif not self.has_copy and self.chance(.15):
                options['container'] = f'{project}{name}'
        self.define(project, name, **options)

    def add_task(self, project, name, code):
        self.define(project, name, task=code, **self.some(restart=(.5, 'no', 'on-failure') if code == '0' else (1, 'no')))

    def add_projects(self):
        self.has_copy = self.project_count > 1 and self.chance(.3)
        for project in PROJECTS[:self.project_count]:
            if project == 'q' and self.has_copy:
                self.do('copy', 'p', 'q')
                continue
            if self.chance(.15):
                self.add_task(project, 'init', '0')
            for name in ['db', 'web', 'worker'][self.pick(0, 0, 0, 1):][:self.pick(*{1: (2, 2, 3), 2: (1, 2, 2), 3: (1, 1, 2)}[self.project_count])]:
                self.add_service(project, name)
        for project in PROJECTS[:self.project_count]:
            self.do('up', project)

    # ---- Steps. One that does not suit the service does nothing.

    def is_shared(self, project, name):
        return any(options.get('net') == name for options in self.model.services(project).values())

    def may_scale(self, project, name):
        return not self.model.services(project)[name].keys() & {'net', 'port', 'container'} and not self.is_shared(project, name)

    def writable_path(self, service):
        mounts = mounts_of(service)
        target = self.pick(*mounts).target if mounts and self.chance(.9) else '/tmp'
        return target if target == '/app.ini' else '/tmp/own' if target == '/tmp' else f'{target}/{self.pick("a", "a", "new", "new", "out/new")}'

    def edit_service(self, project, name, service):
        edits = [{'env': self.new_version()}] * 3 + [{'mounts': self.mounts()}] * 2 + [{'restart': self.pick('always', 'no')}]
        if 'net' not in service:
            edits += [{'networks': self.pick(*NETWORKS)}] * 2 + [{'alias': self.pick('api', 'www', '')}]
        if not service.keys() & {'net', 'replicas'}:
            edits.append({'port': self.pick(self.free_port(project), '')})
        self.define(project, name, **self.pick(*edits))
        self.do(*self.pick(*[('up', project)] * 5, ('up', project, name), ('restart', project, name)))

    def edit_variable(self, project, name, service):
        if 'dotenv' not in service:
            return
        self.do('variable', project, self.new_version())
        self.do(self.pick('up', 'up', 'restart'), project)

    def edit_files(self, project, name, service):
        sources = [mount.source[2:] for mount in mounts_of(service) if mount.source.startswith('./')]
        if not sources:
            return
        for _ in range(self.pick(1, 1, 2)):
            source = self.pick(*sources)
            edit = self.pick('file', 'file', 'file', 'delete', 'mkdir')
            if source == 'app.ini' or edit == 'file':
                path = source if source == 'app.ini' else f'{source}/{self.pick("a", "a", "new", "more/c")}'
                self.do('file', project, path, self.new_version(), **self.some(mode=(.25, '755', '600', '664')))
            else:
                self.do(edit, project, f'{source}/{self.pick("a", "a", "logs", "d") if edit == "delete" else "spool"}')
        if command := self.pick(('up', project), ('up', project), ('restart', project, name), ('restart', project), ('run', project, name), None):
            self.do(*command)

    def add_or_remove(self, project, name, service):
        services = self.model.services(project)
        if 'extra' not in services and self.chance(.4):
            self.add_service(project, 'extra')
            self.do('up', project)
        elif sum(not other.keys() & {'profile', 'task'} for other in services.values()) > 1 and not self.has_copy and not any(
                name in dependencies_of(other) for other in services.values()):
            self.do('remove', project, name)
            self.do('up', project, **self.some(orphans=(.7, 'remove')))

    def up(self, project, name, service):
        self.do('up', project, self.pick(None, None, name), **self.pick({}, {}, {'recreate': 'yes'}, {'profile': 'tools'}))

    def scale(self, project, name, service):
        if not self.may_scale(project, name) or 'profile' in service:
            return
        is_needed = any(name in dependencies_of(other) for other in self.model.services(project).values())
        self.do('up', project, scale=f'{name},{self.pick(1, 2, 2, 3, 2 if is_needed else 0)}')

    def down(self, project, name, service):
        self.do('down', project, **self.some(volumes=(.45, 'yes')))
        if self.chance(.5):
            self.do('up', project)

    def stop(self, project, name, service):
        if self.chance(.2) and (project, name) in self.running:
            self.do('hang', project, name)
        self.do('stop', project, None if self.is_shared(project, name) else self.pick(name, None))

    def restart(self, project, name, service):
        self.do('restart', project, self.pick(name, None))

    def resume(self, project, name, service):
        if (project, name) in self.running:
            return
        self.do(self.pick('up', 'up', 'start'), project, self.pick(None, None, name))

    def one_off(self, project, name, service):
        verb = self.pick('run', 'exec') if (project, name) in self.running else 'run'
        options = self.some(user=(.3, '33', 'www', '7:8'), env=(.3, 'option'), workdir=(.3, '/etc'), exit=(.4, '3', '42'))
        if 'user' not in options and 'replicas' not in service and mounts_of(service) and self.chance(.8):
            options |= {'write': f'{self.writable_path(service)},{self.new_version()}', **(self.some(back=(.5, 'yes')) if verb == 'exec' else {})}
        self.do(verb, project, name, **options)

    def write(self, project, name, service):
        if (project, name) not in self.running or not mounts_of(service):
            return
        path = self.writable_path(service)
        if path.endswith('/a') and self.chance(.2):
            self.do('erase', project, name, path)
        else:
            self.do('write', project, name, path, text=self.new_version())
        if './' in service['mounts'] and self.chance(.3):
            self.do('fetch', project, name)

    def exit(self, project, name, service):
        if (project, name) not in self.running or self.is_shared(project, name):
            return
        self.do('exit', project, name, self.pick('0', '1', '1'))

    def finish_with_task(self, project):
        """Docker stops at the first exit, and leaves the other services in any state if a dependency fails."""
        if any('task' in service for service in self.model.services(project).values()):
            return
        self.steps.append([])
        self.add_task(project, 'test', self.pick('0', '5'))
        self.do('up', project, code='test')

    def sequence(self):
        self.steps.append([])
        self.add_projects()
        kinds = {self.edit_service: 4, self.edit_variable: 4, self.edit_files: 8, self.add_or_remove: 1.5, self.up: 1.5, self.scale: 1.5, self.down: 2.5,
                 self.stop: 1.5, self.restart: 1.5, self.resume: 12, self.one_off: 4, self.write: 7, self.exit: 3}
        for _ in range(self.pick(4, 5, 5)):
            self.steps.append([])
            while not self.steps[-1]:
                project = self.pick('p', *self.model.directories)
                name, service = self.pick(*(item for item in self.model.services(project).items() if 'task' not in item[1]))
                self.random.choices(list(kinds), kinds.values())[0](project, name, service)
        if self.chance(.12):
            self.finish_with_task('p')
        return ['; '.join(actions) for actions in self.steps]


def generate(seed):
    return Generator(seed).sequence()
