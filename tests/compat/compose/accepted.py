"""Explains a difference between the two sides as one that docs/reference/compose-differences.md lists."""
from collections import defaultdict
from pathlib import PurePosixPath

from sequence import FILE_EDITS, Model, dependencies_of, items, local_path, mounts_of, parse

KINDS = defaultdict(list)  # The rules for single entries, by their names in the list.
DIVERGENCES = defaultdict(list)  # The rules after which a service runs on only one side.
# `shoal up` must have mentioned these. The others affect every project.
MENTIONED = ('default-restart', 'jobs-once', 'unhealthy', 'anonymous-volumes', 'bind-copies', 'bind-writes')
CONNECTIONS = ('name', 'resolver', 'reaches', 'port', 'localhost')


def rule(kind, table=KINDS):
    def register(function):
        table[kind].append(function)
        return function
    return register


def is_related(path, others):
    """Tells whether the path is one of the others, or is above or below one."""
    return any(PurePosixPath(path).is_relative_to(other) or PurePosixPath(other).is_relative_to(path) for other in others)


def bind_sources(service):
    return [mount.source[2:] for mount in mounts_of(service) if mount.source.startswith('./')]


def fails_at_once(service):
    return service.get('task', '0') != '0'


class Entry:
    """One entry of the outcomes of a step. `name` is that of the service, if it is about one."""

    def __init__(self, history, key):
        self.history, self.key = history, key
        self.subject, self.aspect, self.detail = (key.split() + [''])[:3]
        self.project, _, self.name = self.subject.removesuffix('+run').partition('/')
        self.is_one_off = self.subject.endswith('+run')
        self.theirs, self.ours = history.docker.get(key), history.shoal.get(key)
        self.service = history.model.services(self.project).get(self.name, {})
        self.deployed = self.service if self.is_one_off else history.deployed.get(self.subject, {})
        self.action = history.actions[int(self.detail)] if self.aspect in ('code', 'result', 'output') else None

    def did(self, *verbs):
        """Returns the actions of the step that apply to the service."""
        return [action for action in self.history.actions if action.verb in verbs and action.project == self.project and
                (not self.name or self.name in self.history.model.targets(action))]

    def count(self, aspect):
        """Returns the numbers of Docker and of Shoal."""
        return tuple(side.get(f'{self.subject} {aspect}', 0) for side in (self.history.docker, self.history.shoal))

    def peers(self):
        """Returns the services that only one side has reached."""
        if self.aspect == 'reaches':
            return {self.detail}
        theirs, ours = (set((value or '').split()) - {'unreachable', 'None', '|'} for value in (self.theirs, self.ours))
        return theirs ^ ours

    def local_path(self):
        return self.detail if self.aspect == 'local' else local_path(self.deployed, self.detail) if self.aspect == 'file' else None


class History:
    """What the steps so far have done, as far as the rules need to know."""

    def __init__(self):
        self.model, self.actions, self.docker, self.shoal, self.before = Model(), [], {}, {}, {}
        self.deployed, self.replaced = {}, {}  # The options of each PROJECT/SERVICE at its last `up`, and before this step.
        self.one_offs = {}  # The options of each at its last `run`, which gives it its names too.
        self.diverged = {}  # The reason, by PROJECT/SERVICE.
        self.unsent = defaultdict(set)  # The local paths that have changed since a service last got the files.
        self.sent = defaultdict(set)  # Those that it got in this step.
        self.written = defaultdict(dict)  # What a project's services have written at each local path; None for a deletion.
        self.unfetched = defaultdict(set)  # The paths of `written` that the directory lacks.
        self.edited = defaultdict(set)  # The local paths with a change that the project has not taken.
        self.is_rejected = False  # Shoal has refused a change for a listed reason, so the comparison ends.
        self.replicated = set()  # The services that have had several replicas.
        # The services whose network another one in the file shared at their last `up`, and before this step.
        self.providers, self.earlier_providers = set(), set()
        self.stranded = set()  # The services that Docker has left in the network of a container that it has replaced.
        self.renewed = set()  # The services whose containers only Shoal has replaced.
        self.outlived = set()  # The services whose anonymous volume only Shoal has kept.

    def advance(self, step, docker, shoal):
        self.actions, self.before = parse(step), self.shoal
        self.diverged = {name: kind for name, kind in self.diverged.items() if self.differs(name)}
        self.docker, self.shoal, self.replaced = docker, shoal, dict(self.deployed)
        self.sent.clear()
        self.earlier_providers = set(self.providers)
        for number, action in enumerate(self.actions):
            self.is_rejected |= shoal.get(f'{action.project} code {number}') == 1 and self.would_lose_anonymous_volume(action)
            self.model = self.model.after([action])
            self.follow_services(action)
            self.follow_files(action, number)
        for name in {key.split()[0] for key in docker | shoal if key.endswith(' running')}:
            entry = Entry(self, f'{name} running')
            if max(entry.count('running')) > 1:
                self.replicated.add(name)
            theirs, ours = entry.count('started')
            if theirs:
                self.stranded.discard(name)
            elif docker.get(f'{entry.project}/{entry.deployed.get("net")} started'):
                self.stranded.add(name)
            if ours and not theirs:
                self.renewed.add(name)
            if entry.theirs != entry.ours and (kind := self.first_match(DIVERGENCES, entry)):
                self.diverged.setdefault(name, kind)

    def would_lose_anonymous_volume(self, action):
        name, _, count = action.options.get('scale', '').partition(',')
        return count not in ('', '0', '1') and 'anon' in items(self.deployed.get(f'{action.project}/{name}', {}), 'mounts')

    def orphan_has_port(self, project, service):
        """Tells whether the service's port belongs to a container that only Docker has kept."""
        return self.diverged.get(self.docker.get(f'{project} port {service.get("port")}')) == 'removal'

    def differs(self, name):
        return self.docker.get(f'{name} running') != self.shoal.get(f'{name} running')

    def network_of(self, entry):
        """Returns the options of the service whose network namespace the entry's service is in."""
        return self.deployed.get(f'{entry.project}/{entry.deployed.get("net")}', entry.deployed)

    def follow_services(self, action):
        if action.verb == 'run':
            self.one_offs[f'{action.project}/{action.name}'] = self.model.services(action.project)[action.name]
        if action.verb in ('up', 'run'):
            names = self.model.targets(action) - ({action.name} if action.verb == 'run' else set())
            self.deployed |= {f'{action.project}/{name}': self.model.services(action.project)[name] for name in names}
            shared = {service.get('net') for service in self.model.services(action.project).values()}
            self.providers -= {f'{action.project}/{name}' for name in names}
            self.providers |= {f'{action.project}/{name}' for name in names & shared}
        elif action.verb == 'down':
            names = {name for name in self.deployed if name.startswith(action.project)}
            self.outlived = {name for name in self.outlived if name[0] != action.project} if 'volumes' in action.options else self.outlived | names
            self.deployed = {name: service for name, service in self.deployed.items() if name not in names}
            self.one_offs = {name: service for name, service in self.one_offs.items() if name[0] != action.project}

    def change_locally(self, project, path):
        for other, directory in self.model.directories.items():
            if directory == self.model.directories[project]:
                self.edited[other].add(path)
                for name in self.model.services(other):
                    self.unsent[f'{other}/{name}'].add(path)

    def follow_files(self, action, number):
        verb, project, name, argument, options = action
        subject = f'{project}/{name}'
        if verb in FILE_EDITS:
            self.change_locally(project, name)
        if verb in ('up', 'start', 'restart', 'run'):
            self.edited[project] &= self.written[project].keys()
            for target in self.model.targets(action) - ({name} if verb == 'run' else set()):
                self.sent[f'{project}/{target}'] |= self.unsent.pop(f'{project}/{target}', set())
        if verb in ('write', 'erase', 'exec', 'run') and (argument or 'write' in options):
            path, text = options['write'].split(',') if 'write' in options else (argument, options.get('text'))
            path = local_path(self.model.services(project)[name] if verb == 'run' else self.deployed.get(subject, {}), path)
            if path and self.has_written(action, number):
                self.written[project][path] = text
                self.unfetched[project].add(path)
                if verb == 'run' or 'back' in options:
                    self.fetch(project, [path])
        if verb == 'fetch':
            sources = bind_sources(self.deployed.get(subject, {}))
            self.fetch(project, [path for path in self.unfetched[project] if is_related(path, sources)])

    def has_written(self, action, number):
        subject = f'{action.project}/{action.name}'
        if action.verb == 'exec':
            return self.shoal.get(f'{subject} output {number}', '').startswith('0 ')
        return self.shoal.get(f'{subject}+run wrote' if action.verb == 'run' else f'{subject} result {number}')

    def fetch(self, project, paths):
        """A fetch deletes nothing, and replaces no file that has changed locally."""
        for path in paths:
            if self.written[project][path] and path not in self.edited[project]:
                self.unfetched[project].discard(path)
                self.change_locally(project, path)
                self.edited[project].discard(path)

    @staticmethod
    def first_match(table, entry):
        return next((kind for kind, rules in table.items() if any(applies(entry) for applies in rules)), None)

    def is_comparable(self, key):
        """With --exit-code-from, Docker may stop another service before its probe has been found."""
        entry = Entry(self, key)
        awaited = {action.options['code'] for action in self.actions if 'code' in action.options}
        return entry.aspect != 'mentions' and not (entry.aspect == 'started' and awaited and entry.name not in awaited)

    def explain(self, key):
        """Returns the name of the difference, or None for a fault."""
        entry = Entry(self, key)
        kind = self.kind_of(entry)
        mentions = ' '.join(self.shoal.get(f'{project} mentions', '') for project in self.model.directories).split()
        is_unknown_to_up = entry.is_one_off and self.deployed.get(entry.subject) != entry.service
        return kind if kind not in MENTIONED or kind in mentions or is_unknown_to_up else None

    def kind_of(self, entry):
        if self.is_rejected:
            return 'anonymous-volumes'
        about = f'{entry.project}/{entry.action.name}' if entry.action else entry.subject
        if about in self.diverged:
            return self.diverged[about]
        if entry.aspect in CONNECTIONS and entry.peers() and entry.peers() <= self.diverged.keys():
            return self.diverged[min(entry.peers())]
        return self.first_match(KINDS, entry)


# ---- Services that run on only one side

@rule('default-restart', DIVERGENCES)
def restarts_without_a_policy(entry):
    return not entry.theirs and 'restart' not in entry.deployed and any(action.argument != '0' for action in entry.did('exit'))


@rule('removal', DIVERGENCES)
def removes_what_the_file_lacks(entry):
    return not entry.ours and entry.name not in entry.history.model.services(entry.project) and any(
        (action.verb, action.project, action.name) == ('up', entry.project, None) for action in entry.history.actions)


@rule('removal', DIVERGENCES)
def removes_inactive_services(entry):
    is_inactive = 'profile' in entry.service or entry.name not in entry.history.model.services(entry.project)
    return not entry.ours and is_inactive and any((action.verb, action.project) == ('down', entry.project) for action in entry.history.actions)


@rule('removal', DIVERGENCES)
def takes_the_port_of_a_removed_service(entry):
    return not entry.theirs and entry.did('up') and entry.history.orphan_has_port(entry.project, entry.service)


@rule('up-waits', DIVERGENCES)
def restores_the_earlier_version(entry):
    return not entry.theirs and fails_at_once(entry.service) and entry.did('up')


# ---- Single entries

@rule('new-containers')
def loses_files_outside_volumes(entry):
    is_older = entry.count('reused')[0] or entry.subject in entry.history.renewed
    return entry.ours is None and (entry.aspect == 'reused' or (entry.aspect, entry.detail) == ('file', '/tmp/own') and is_older)


@rule('stable-names')
def resolves_a_service_that_does_not_run(entry):
    def is_idle_owner(name, service):
        networks = ({(name[0], network) if network != 'shared' else network for network in items(options, 'networks', 'default')}
                    for name, options in ((name, service), (entry.subject, entry.history.network_of(entry))))
        return (entry.detail in (name[2:], service.get('alias'), service.get('container')) and 'net' not in service and
                set.intersection(*networks) and not entry.history.shoal.get(f'{name} running'))
    return entry.aspect in ('name', 'resolver') and entry.ours == 'unreachable' and any(
        is_idle_owner(*item) for item in (*entry.history.one_offs.items(), *entry.history.deployed.items()))


@rule('stable-names')
def resolves_its_own_name_to_itself(entry):
    own = f'{entry.project}/{entry.deployed.get("net", entry.name)}'
    return entry.aspect == 'name' and entry.detail == own[2:] and own in (entry.ours or '') and set(entry.ours.split()) < set((entry.theirs or '').split())


@rule('open-addresses')
def reaches_an_address_without_a_common_network(entry):
    if entry.aspect != 'reaches' or entry.theirs:
        return False
    source, target = entry.history.network_of(entry), entry.history.network_of(Entry(entry.history, f'{entry.detail} running'))
    return 'inner' not in (source.get('networks'), target.get('networks')) and (entry.detail[0] != entry.project or 'port' in target)


@rule('open-addresses')
def reaches_an_address_from_a_network_of_its_own(entry):
    networks = {network for name, service in entry.history.deployed.items() if name[0] == entry.project
                for network in items(service, 'networks', 'default')}
    return entry.aspect == 'reaches' and not entry.theirs and entry.is_one_off and len(networks) == 1 and networks != {'inner'}


@rule('unhealthy')
def sends_no_connections_to_an_unhealthy_service(entry):
    sick = {f'{action.project}/{action.name}' for action in entry.history.actions if action.verb == 'sicken'}
    return entry.aspect in ('name', 'resolver', 'port') and entry.ours in (None, 'unreachable') and entry.peers() and entry.peers() <= sick


@rule('up-waits')
def fails_with_a_service(entry):
    return entry.aspect == 'code' and entry.action.verb == 'up' and (entry.theirs, entry.ours) == (0, 1) and any(
        fails_at_once(entry.history.model.services(entry.project)[name]) for name in entry.history.model.targets(entry.action))


@rule('removal')
def succeeds_with_the_port_of_a_removed_service(entry):
    return entry.aspect == 'code' and entry.action.verb == 'up' and (entry.theirs, entry.ours) == (1, 0) and any(
        entry.history.orphan_has_port(entry.project, service) for service in entry.history.model.services(entry.project).values())


@rule('nothing-to-do')
def fails_without_a_service(entry):
    if entry.aspect != 'code' or entry.action.verb not in ('down', 'stop', 'start', 'restart', 'fetch') or (entry.theirs, entry.ours) != (0, 1):
        return False
    services = [service for name, service in entry.history.replaced.items() if name.startswith(f'{entry.project}/{entry.action.name or ""}')]
    if entry.action.verb == 'fetch':
        return not any(mount.source.startswith('./') and not mount.is_read_only for service in services for mount in mounts_of(service))
    return not services


@rule('jobs-once')
def does_not_repeat_a_job(entry):
    is_awaited = any(dependencies_of(other).get(entry.name) == 'completed' for other in entry.history.model.services(entry.project).values())
    is_unchanged = entry.history.replaced.get(entry.subject) == entry.service and not entry.did('down')
    return entry.aspect == 'started' and not entry.ours and is_awaited and is_unchanged and entry.service['task'] == '0'


@rule('replacements')
def replaces_a_pod_that_gets_replicas_or_a_guest(entry):
    """As in Kubernetes, the added replicas may first start with the old template."""
    history, count = entry.history, entry.count('running')[1]
    if entry.aspect != 'started' or entry.ours not in (count, count + (entry.theirs or 0)) or not entry.did('up', 'run'):
        return False
    had_guest, has_guest = (entry.subject in providers for providers in (history.earlier_providers, history.providers))
    return had_guest != has_guest or {history.before.get(f'{entry.subject} running'), count} in ({1, 2}, {1, 3})


@rule('replacements')
def replaces_a_reader_whose_path_gets_a_writer(entry):
    def is_written(services):
        return any(is_related(mount.source[2:], bind_sources(entry.deployed)) for name, service in services.items() if name[0] == entry.project
                   for mount in mounts_of(service) if mount.source.startswith('./') and not mount.is_read_only)
    return (entry.aspect == 'started' and entry.ours == entry.count('running')[1] and
            is_written(entry.history.deployed) and not is_written(entry.history.replaced))


@rule('replacements')
def moves_a_guest_to_the_new_container(entry):
    stranded = entry.history.stranded
    if entry.aspect == 'started':
        return entry.subject in stranded and not entry.is_one_off
    return entry.aspect in CONNECTIONS and (entry.subject in stranded and not entry.is_one_off or entry.peers() and entry.peers() <= stranded)


@rule('replacements')
def restarts_a_guest_once_more_with_its_provider(entry):
    provider = f'{entry.project}/{entry.deployed.get("net")}'
    return entry.aspect == 'started' and entry.ours in (1, 2) and entry.ours > (entry.theirs or 0) and entry.history.shoal.get(f'{provider} started')


@rule('replacements')
def keeps_containers_when_only_their_network_changes(entry):
    """Docker replaces the services that share the network of such a container too."""
    history, changed = entry.history, set()
    for name in {entry.subject, f'{entry.project}/{entry.deployed.get("net")}'} & history.replaced.keys() & history.deployed.keys():
        old, new = history.replaced[name], history.deployed[name]
        changed |= {key for key in old | new if old.get(key) != new.get(key)}
    return entry.aspect == 'started' and not entry.ours and changed and changed <= {'port', 'networks', 'alias'}


@rule('replacements')
def keeps_containers_when_the_restart_policy_means_the_same(entry):
    old = entry.history.replaced.get(entry.subject, {})
    return (entry.aspect == 'started' and not entry.ours and old | {'restart': ''} == entry.deployed | {'restart': ''} and
            {old.get('restart'), entry.deployed.get('restart')} in ({'always', 'unless-stopped'}, {None, 'on-failure'}))


@rule('bind-copies')
def gets_local_changes_later(entry):
    path = entry.aspect == 'file' and entry.local_path()
    return path and is_related(path, entry.history.unsent.get(entry.subject, ()))


@rule('bind-copies')
def is_replaced_to_get_local_changes(entry):
    return (entry.aspect == 'started' and entry.ours == entry.count('running')[1] and
            any(is_related(path, bind_sources(entry.deployed)) for path in entry.history.sent.get(entry.subject, ())))


@rule('bind-writes')
def keeps_what_a_service_has_written(entry):
    history, path = entry.history, entry.local_path()
    if not path:
        return False
    own = history.written[entry.project]
    if entry.aspect == 'file' and path in own:
        return (entry.ours and entry.ours.split()[-1]) == own[path]
    directory = history.model.directories[entry.project]
    return any(is_related(path, history.unfetched[project]) for project, other in history.model.directories.items()
               if other == directory and (entry.aspect == 'local' or project != entry.project))


@rule('bind-writes')
def does_not_fetch_over_a_local_change(entry):
    history = entry.history
    if entry.aspect != 'code':
        return False
    fetches = entry.action.verb == 'fetch' or (entry.action.verb in ('run', 'exec') and (entry.theirs, entry.ours) == (0, 125))
    return fetches and any(history.written[entry.project][path] for path in history.unfetched[entry.project] & history.edited[entry.project])


@rule('bind-writes')
def fails_if_a_written_file_keeps_a_change_out(entry):
    if entry.aspect != 'code' or entry.action.verb not in ('up', 'start', 'restart') or (entry.theirs, entry.ours) != (0, 1):
        return False
    written = entry.history.written[entry.project]
    return any(written.get(path) for path in entry.history.edited[entry.project])


@rule('bind-writes')
def records_what_was_sent(entry):
    return entry.aspect == 'file' and entry.local_path() and '.shoal-files' in entry.detail.split('/')


@rule('bind-copies')
def creates_no_local_directory(entry):
    return (entry.aspect, entry.detail, entry.ours) == ('local', 'missing', None)


@rule('anonymous-volumes')
def keeps_anonymous_volumes(entry):
    if entry.aspect != 'file' or not entry.detail.startswith('/anon/'):
        return False
    return entry.subject in entry.history.replicated or entry.theirs is None and entry.subject in entry.history.outlived
