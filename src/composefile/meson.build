composefile_inc = include_directories('include')
composefile_lib = static_library('composefile',
  files('container.c', 'convert.c', 'deploy.c', 'mounts.c', 'ports.c', 'scalars.c', 'service.c', 'variables.c', 'volumes.c'),
  include_directories: composefile_inc, dependencies: [base_dep, spec_dep, jansson_dep], c_args: gnu_source)
composefile_dep = declare_dependency(link_with: composefile_lib, include_directories: composefile_inc,
  dependencies: [base_dep, jansson_dep])
