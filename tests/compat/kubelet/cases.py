"""The pods that tests/release/kubelet runs. The container `main` of each prints KEY=VALUE lines and exits."""

HOST = '/tmp/host'  # observe.py creates a directory with `file`, `link` and `socket` here.
LABELS = {'downwardAPI': {'items': [{'path': 'name', 'fieldRef': {'fieldPath': 'metadata.namespace'}}]}}
EMPTY = {'emptyDir': {}}


def pod(command, image='plain', mounts=(), spec=None, **container):
    """`mounts` has (path, volume source, more fields of the mount); a path of None leaves the volume unused."""
    if command is not None:
        container['command'] = command.split() if isinstance(command, str) else command
    container['volumeMounts'] = [{'name': f'v{i}', 'mountPath': path, **dict(*more)}
                                 for i, (path, _, *more) in enumerate(mounts) if path]
    return {'restartPolicy': 'Never', 'automountServiceAccountToken': False, 'enableServiceLinks': False, 'dnsPolicy': 'Default',
            'volumes': [{'name': f'v{i}', **mount[1]} for i, mount in enumerate(mounts)],
            'containers': [{'name': 'main', 'image': f'shoal.example/{image}:1', 'imagePullPolicy': 'Never', **container}],
            **(spec or {})}


def shell(script, **more):
    return pod(['/bin/sh', '-c', script], **more)


def host(path, kind=''):
    return {'hostPath': {'path': path if path.startswith('/') else f'{HOST}/{path}', 'type': kind}}


def stopped(image, grace_s=20, **more):
    """A container that fails its liveness probe once it has set its traps, and prints the signal that it gets."""
    check = {'exec': {'command': ['/bin/test', '!', '-e', '/tmp/ready']}, 'periodSeconds': 1, 'failureThreshold': 1, 'timeoutSeconds': 60}
    return shell('for i in 14 15 62; do trap "echo signal=$i; cat /tmp/hook; exit" $i; done; touch /tmp/hook /tmp/ready; '
                 'while :; do sleep 0.2; done', image=image, livenessProbe=check, spec={'terminationGracePeriodSeconds': grace_s}, **more)


def variables(**values):
    return [{'name': name, 'value': value} for name, value in values.items()]


def note(event, before=':', after=':'):
    """A command that appends an event to the pod's list, unless it is there already."""
    return ['/bin/sh', '-c', f'{before}; grep -qx {event} /v/events || echo {event} >>/v/events; {after}']


def run(*arguments, **more):
    return {'exec': {'command': note(*arguments, **more)}}


def helper(name, after='until grep -qx end /v/events; do sleep 0.2; done', **more):
    """A container that notes its start. By default, it exits with the main container."""
    return {'name': name, 'image': 'shoal.example/plain:1', 'imagePullPolicy': 'Never', 'command': note(name, after=after),
            'volumeMounts': [{'name': 'v0', 'mountPath': '/v'}], **more}


def ordered(last, earlier=(), init=(), **more):
    """A pod whose main container prints the events once `last` has happened."""
    script = f'until grep -qx {last} /v/events; do sleep 0.2; done; echo "events=$(xargs </v/events)"; echo end >>/v/events'
    spec = pod(note('main', after=script), mounts=[('/v', EMPTY)], spec={'initContainers': list(init), 'terminationGracePeriodSeconds': 2}, **more)
    return spec | {'containers': [*earlier, *spec['containers']]}


def probe(event, before=':'):
    return run(event, before) | {'periodSeconds': 1, 'timeoutSeconds': 60}


SLOW_HOOK = {'postStart': run('hook', 'sleep 4')}
READ_ONLY_ROOT = {'readOnlyRootFilesystem': True}

CASES = {
    'defaults': pod('/bin/probe process system /etc/hosts /etc/resolv.conf /dev/termination-log /dev/shm'),
    'terminal': pod('/bin/probe process', tty=True, stdin=True),
    'stdin': pod('/bin/probe process', stdin=True),
    'host-aliases': shell('echo "hosts=$(tail -n 2 /etc/hosts | xargs)"', spec={'hostAliases': [{'ip': '10.1.1.1', 'hostnames': ['a', 'b']}]}),

    'image-config': pod(None, 'full'),
    'image-args': pod(None, 'full', args=['$(A)', '$$(A)', '$(FROM_IMAGE)', '$(B', '$$'], env=variables(A='1', B='$(A)$(C)', C='3', FROM_IMAGE='2')),
    'image-relative-workdir': pod('/bin/probe process', 'relative'),
    'image-empty-entrypoint': pod(None, 'cleared'),
    'path-lookup': pod('tool', 'full'),
    'path-skips-files': pod('true', 'full'),
    'path-relative': pod('./tool', workingDir='/opt/bin'),
    'path-missing': pod('tool'),
    'path-no-interpreter': pod('/opt/bin/bare'),

    'user-and-group': pod('/bin/probe process', 'group'),
    'user-number': pod('/bin/probe process', 'number'),
    'user-unknown': pod('/bin/true', 'unknown'),
    'user-override': pod('/bin/probe process', 'group', securityContext={'runAsUser': 1000, 'allowPrivilegeEscalation': False}),
    'user-groups': pod('/bin/probe process /v /labels /labels/name', mounts=[('/v', EMPTY), ('/labels', LABELS)],
                       spec={'securityContext': {'runAsUser': 1000, 'runAsGroup': 7, 'fsGroup': 8, 'supplementalGroups': [9]}}),
    'user-merged-groups': pod('/bin/probe process', spec={'securityContext': {
        'runAsUser': 1000, 'supplementalGroups': [9], 'supplementalGroupsPolicy': 'Merge'}}),
    'user-streams': shell('echo a=1 >/dev/stdout; echo b=2 >/proc/1/fd/1; echo done >/dev/termination-log', image='number'),
    'user-not-root': pod('/bin/true', securityContext={'runAsNonRoot': True}),
    'capabilities': pod('/bin/probe process', securityContext={'capabilities': {'drop': ['ALL'], 'add': ['NET_ADMIN']}}),

    'apparmor-unconfined': pod('/bin/probe process', securityContext={'appArmorProfile': {'type': 'Unconfined'}}),
    'pod-limits': shell('echo cpu=$CPU; echo memory=$MEMORY; echo score=$(cat /proc/self/oom_score_adj); cd /sys/fs/cgroup; '
                        'echo limit=$(cat memory.max memory/memory.limit_in_bytes 2>/dev/null); '
                        'echo quota=$(cat cpu.max cpu/cpu.cfs_quota_us 2>/dev/null)',
                        spec={'resources': {'limits': {'cpu': '200m', 'memory': '64Mi'}}},
                        env=[{'name': name.upper(), 'valueFrom': {'resourceFieldRef': {'resource': f'limits.{name}'}}}
                             for name in ('cpu', 'memory')]),
    'read-only-if-possible': pod('/bin/probe /a', mounts=[('/a', EMPTY, {'readOnly': True, 'recursiveReadOnly': 'IfPossible'})]),
    'read-only-root': pod('/bin/probe / /srv/app /etc/hosts /etc/hostname /etc/resolv.conf /dev/shm /dev/termination-log',
                          workingDir='/srv/app', securityContext=READ_ONLY_ROOT),
    'workdir-in-volume': pod('/bin/probe /v/a/b', workingDir='/v/a/b', mounts=[('/v', EMPTY)], securityContext={'runAsUser': 1000}),
    'workdir-is-file': pod('/bin/true', workingDir='/etc/passwd'),
    'image-volume': pod('/bin/probe /data /new/volume /tmp', 'volume', securityContext=READ_ONLY_ROOT),
    'image-volume-covered': pod('/bin/probe /data /new/volume', 'volume', mounts=[('/data', EMPTY), ('/new', EMPTY)]),

    'host-created': pod('/bin/probe /a /b /c', mounts=[('/a', host('new/a')), ('/b', host('new/b', 'DirectoryOrCreate')),
                                                      ('/c', host('c', 'FileOrCreate'))]),
    'host-types': pod('/bin/probe /a /b /c /d', mounts=[('/a', host('file', 'File'), {'readOnly': True}), ('/b', host('socket', 'Socket')),
                                                       ('/c', host('/dev/zero', 'CharDevice')), ('/d', host('link'))]),
    'host-devices': pod('/bin/probe /dev/random /etc/group /kmsg /host/null',
                        mounts=[('/dev/random', host('/dev/urandom')), ('/etc/group', host('/dev/null')), ('/kmsg', host('/dev/kmsg')),
                                ('/host', host('/dev'))]),
    'host-unused': pod('/bin/true', mounts=[(None, host('absent', 'Directory'))]),
    'host-missing': pod('/bin/true', mounts=[('/a', host('absent', 'Directory'))]),
    'host-wrong-type': pod('/bin/true', mounts=[('/a', host('file', 'Directory'))]),
    'host-missing-parent': pod('/bin/true', mounts=[('/a', host('absent/file', 'FileOrCreate'))]),

    'mount-order': pod('/bin/probe /a /a/b /run /run/x/y', mounts=[('/a/b', EMPTY), ('/a', EMPTY), ('/run/x/y', LABELS), ('/var/run', EMPTY)]),
    'mount-in-files': pod('/bin/probe /a /a/b /a/c', mounts=[('/a', LABELS), ('/a/b', EMPTY), ('/a/c', LABELS)]),
    'mount-in-read-only': pod('/bin/true', mounts=[('/a', EMPTY, {'readOnly': True}), ('/a/b', EMPTY)]),
    'mount-on-link': pod('/bin/probe /etc/dangling /absent/file', mounts=[('/etc/dangling', host('file'))]),
    'mount-on-file': pod('/bin/true', mounts=[('/etc/passwd', EMPTY)]),
    'mount-memory': pod('/bin/probe /dev/shm /m', mounts=[('/dev/shm', {'emptyDir': {'medium': 'Memory'}}), ('/m', {'emptyDir': {'medium': 'Memory'}})]),
    'mount-on-etc': pod('/bin/probe /etc /etc/hosts /etc/resolv.conf', mounts=[('/etc/', LABELS)]),
    'mount-on-proc': shell('echo "uptime=$(cat /proc/uptime)"', mounts=[('/proc/uptime', host('file'))]),
    'mount-in-proc': pod('/bin/true', mounts=[('/proc/sys/kernel', EMPTY)]),
    'mount-in-sys': pod('/bin/probe /sys/fs/cgroup /dev/new', mounts=[('/sys/fs/cgroup', EMPTY), ('/dev/new', EMPTY)]),
    'mount-relative': pod('/bin/probe /a', mounts=[('a', EMPTY)]),
    'sub-path': pod('/bin/probe /a /b /c', env=variables(A='x'),
                    mounts=[('/a', EMPTY, {'subPath': 'p/q'}), ('/b', LABELS, {'subPath': 'name'}), ('/c', host('sub', 'DirectoryOrCreate'), {'subPathExpr': '$(A)'})]),

    'exit-code': shell('echo failed >/dev/termination-log; exit 3'),
    'exit-leaves-child': shell('sleep 600 & echo a=1'),
    'exit-signal': shell('kill -9 $$$$', spec={'shareProcessNamespace': True}),
    'exit-message': shell('echo done >/tmp/message', terminationMessagePath='/tmp/message'),
    'exit-log': shell('echo a=1; echo b=2; exit 1', terminationMessagePolicy='FallbackToLogsOnError'),
    'stop-default': stopped('plain', lifecycle={'preStop': {'exec': {'command': ['/bin/sh', '-c', "echo 'hook=$$ $(A)' >/tmp/hook"]}}},
                            env=variables(A='1')),
    'stop-realtime': stopped('realtime'),
    'stop-lowercase': stopped('lowercase'),
    'stop-slow-hook': stopped('plain', 3, lifecycle={'preStop': {'exec': {'command': ['/bin/sleep', '60']}}}),

    'order-hook-and-probes': ordered('ready', lifecycle=SLOW_HOOK, startupProbe=probe('started', 'sleep 2'), readinessProbe=probe('ready')),
    'order-hook-and-liveness': ordered('alive', lifecycle=SLOW_HOOK, livenessProbe=probe('alive')),
    'order-hook-and-next': ordered('main', [helper('first', lifecycle=SLOW_HOOK)]),
    'order-failed-hook': ordered('main', [helper('first', lifecycle={'postStart': run('hook', 'sleep 4', 'false')})]),
    'order-sidecar': ordered('main', init=[helper('sidecar', 'sleep 600', restartPolicy='Always', lifecycle=SLOW_HOOK, startupProbe=probe('started')),
                                           helper('init', ':')]),

    'logs-return': shell(r"printf 'one\r\n'"),
    'logs': shell(r"echo one; printf 'two\n\n'; head -c 40000 /dev/zero | tr '\0' x; printf '\nunfinished'"),
}

# The queries with which the logs of the cases "logs*" are read.
LOG_QUERIES = ['', 'tailLines=0', 'tailLines=1', 'tailLines=2', 'tailLines=99', 'limitBytes=6', 'limitBytes=20000', 'sinceSeconds=3600',
               'sinceTime=2100-01-01T00:00:00Z', 'timestamps=true']
