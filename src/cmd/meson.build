# shoal, the one executable. Its parts are a library, so that tests/cmd can use them.
cmd_inc = include_directories('.')
cmd_deps = [base_dep, seal_dep, transport_dep, runtime_dep, ingress_dep, network_dep, build_dep, agent_dep, cli_dep, sim_dep, uv_dep]
cmd_args = gnu_source + ['-DSHOAL_VERSION="@0@"'.format(meson.project_version())]
service = custom_target('service.h', input: 'shoal.service', output: 'service.h',
  command: [import('python').find_installation(), files('../node/runtime/child/embed.py'), '@INPUT@', '@OUTPUT@', 'shoal_service'])
cmd_lib = static_library('cmd', service, files(
    'agent.c',
    'build.c',
    'doctor.c',
    'install.c',
    'local_agent.c',
    'sim.c',
    'token.c',
    'transport.c',
    'transport_tunnel.c',
    'transport_unix.c',
    'uninstall.c',
  ),
  include_directories: cmd_inc, dependencies: cmd_deps, c_args: cmd_args)
cmd_dep = declare_dependency(link_with: cmd_lib, include_directories: cmd_inc, dependencies: cmd_deps)
shoal_exe = executable('shoal', files('main.c'), dependencies: cmd_dep, c_args: cmd_args,
  link_args: (static_exe ? ['-static-pie'] : []) + (get_option('strip') ? ['-s'] : []), install: true)
