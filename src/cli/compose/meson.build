compose_inc = include_directories('include')
compose_lib = static_library('compose',
  files(
    'container.c',
    'convert.c',
    'deploy.c',
    'mounts.c',
    'ports.c',
    'project.c',
    'scalars.c',
    'service.c',
    'variables.c',
    'volumes.c',
  ),
  include_directories: compose_inc, dependencies: [base_dep, os_dep, model_dep, jansson_dep], c_args: gnu_source)
compose_dep = declare_dependency(link_with: compose_lib, include_directories: compose_inc,
  dependencies: [base_dep, jansson_dep])
