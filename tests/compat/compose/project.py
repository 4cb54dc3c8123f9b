"""Writes the Compose file for the services of a sequence. README.md lists their options."""
import image
from sequence import dependencies_of, items, mounts_of

PORT, GUEST_PORT = 8000, 8001  # A guest is a service in the network namespace of another.
HOST_PORT_DIGIT = 9
CONDITIONS = {'started': 'service_started', 'healthy': 'service_healthy', 'completed': 'service_completed_successfully'}
# Each check starts a process, so the usual one is frequent only until it has passed.
HEALTH_CHECKS = {'slow': {'interval': '60s', 'start_period': '120s', 'start_interval': '2s'},
                 'fast': {'interval': '1s', 'start_period': '60s', 'start_interval': '1s', 'retries': 1}}


def networking(options, prefix):
    if options.get('net') == 'host':
        return {'network_mode': 'host'}
    if 'net' in options:
        return {'network_mode': f'service:{options["net"]}'}
    networks = {name: {} for name in items(options, 'networks', 'default')}
    if 'alias' in options:
        networks[list(networks)[-1]] = {'aliases': [options['alias']]}
    return {'networks': networks if networks != {'default': {}} else None,
            'container_name': prefix + options['container'] if 'container' in options else None,
            'ports': [f'${{PORTS}}{options["port"]}:{PORT}'] if 'port' in options else None}


def service(name, options, case, prefix):
    port = {None: PORT, 'host': f'${{PORTS}}{HOST_PORT_DIGIT}'}.get(options.get('net'), GUEST_PORT)
    environment = {'CASE': case, 'PROJECT': '${COMPOSE_PROJECT_NAME}', 'SERVICE': name, 'PORT': str(port),
                   'MODE': options.get('env'), 'TASK': options.get('task'), 'HEALTH': options.get('health'),
                   'VALUE': '${VALUE:-none}' if options.get('dotenv') == 'variable' else None}
    fields = {
        'image': image.NAME, 'stop_grace_period': '2s', 'restart': options.get('restart'),
        'environment': {key: value for key, value in environment.items() if value},
        'env_file': '.env' if options.get('dotenv') == 'file' else None,
        'profiles': items(options, 'profile'),
        'deploy': {'replicas': int(options['replicas'])} if 'replicas' in options else None,
        'depends_on': {other: {'condition': CONDITIONS[condition]} for other, condition in dependencies_of(options).items()
                       if other != options.get('net')},
        'healthcheck': {'test': ['CMD', 'test', '-e', '/tmp/healthy'], **HEALTH_CHECKS[options['health']]} if 'health' in options else None,
        'volumes': [target if source == 'anon' else f'{source}:{target}{":ro" * is_read_only}'
                    for source, target, is_read_only in mounts_of(options)],
        **networking(options, prefix)}
    return {key: value for key, value in fields.items() if value}


def compose_file(services, case, prefix):
    """`prefix` precedes the names that all projects of an engine share."""
    networks = {'back': {}, 'inner': {'internal': True}, 'shared': {'external': True, 'name': f'{prefix}shared'}}
    volumes = {'data': {}, 'cache': {}, 'common': {'name': f'{prefix}common'}, 'ext': {'external': True, 'name': f'{prefix}ext'}}
    used = {item.partition(':')[0] for options in services.values() for key in ('networks', 'mounts') for item in items(options, key)}
    return {'services': {name: service(name, options, case, prefix) for name, options in services.items()},
            'networks': {name: value for name, value in networks.items() if name in used},
            'volumes': {name: value for name, value in volumes.items() if name in used}}
