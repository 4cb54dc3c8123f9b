"""The language of sequences (README.md), and the Compose files that a sequence has written."""
import copy
from collections import namedtuple
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

PROJECTS = ('p', 'q', 'r')
COMMANDS = ('up', 'down', 'stop', 'start', 'restart', 'run', 'exec', 'fetch')
REQUESTS = ('write', 'erase', 'exit', 'hang', 'sicken')
FILE_EDITS = ('file', 'mkdir', 'delete')

Action = namedtuple('Action', 'verb project name argument options')
Mount = namedtuple('Mount', 'source target is_read_only')


def parse(step):
    """Returns the actions of a step."""
    actions = []
    for words in map(str.split, step.split(';')):
        plain = [word for word in words if '=' not in word] + [None, None]
        actions.append(Action(*plain[:4], dict(word.split('=') for word in words if '=' in word)))
    return actions


def scripted():
    """Returns the steps of each sequence in sequences.txt, by name. A line that ends with a semicolon is continued."""
    sequences = {}
    for line in (Path(__file__).parent / 'sequences.txt').read_text().replace(';\n', ';').splitlines():
        if line.startswith(' '):
            steps.append(' '.join(line.split()))
        elif line and not line.startswith('#'):
            steps = sequences[line.rstrip(':')] = []
    return sequences


def items(options, key, default=''):
    """Returns the items of an option that is a list."""
    return [item for item in options.get(key, default).split(',') if item]


def mounts_of(service):
    """A mount's target is the last part of its source, in the root directory."""
    parts = (item.partition(':') for item in items(service, 'mounts'))
    return [Mount(source, f'/{PurePosixPath(source).name}', mode == 'ro') for source, _, mode in parts]


def dependencies_of(service):
    """Returns the condition for each service that must start first."""
    shared = {service['net']: 'started'} if service.get('net', 'host') != 'host' else {}
    return shared | dict(item.split(':') for item in items(service, 'needs'))


def local_path(service, path):
    """Returns the path in the project's directory that a service sees at `path`, or None."""
    for mount in mounts_of(service):
        if mount.source.startswith('./') and PurePosixPath(path).is_relative_to(mount.target):
            return mount.source[2:] + path[len(mount.target):]
    return None


@dataclass
class Model:
    files: dict = field(default_factory=dict)  # The options of each service, by directory and name.
    directories: dict = field(default_factory=dict)  # By project. A copy has the directory of its original.

    def services(self, project):
        return self.files[self.directories[project]]

    def closure(self, project, names):
        """Returns these services and all that they depend on."""
        return set(names).union(*(self.closure(project, dependencies_of(self.services(project)[name])) for name in names))

    def targets(self, action):
        """Returns the services of the file that a command acts on."""
        services = self.services(action.project)
        names = [action.name] if action.name else [name for name in services if 'profile' not in services[name] or 'profile' in action.options]
        return self.closure(action.project, names) if action.verb in ('up', 'run', 'start') else set(names)

    def after(self, actions):
        """Returns a new model. Raises KeyError if an action names something that does not exist."""
        model = copy.deepcopy(self)
        for action in actions:
            model.change(action)
        return model

    def change(self, action):
        verb, project, name, _, options = action
        if verb == 'service':
            services = self.files.setdefault(self.directories.setdefault(project, project), {})
            services[name] = {key: value for key, value in (services.get(name, {}) | options).items() if value}
        elif verb == 'copy':
            self.directories[name] = self.directories[project]
        elif verb == 'remove':
            del self.services(project)[name]
        elif verb in COMMANDS + REQUESTS:
            self.closure(project, [*self.services(project), *self.targets(action), *items(options, 'scale')[:1]])
        elif project not in self.directories:
            raise KeyError(project)
