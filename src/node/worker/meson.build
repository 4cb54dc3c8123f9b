worker_inc = include_directories('include')
worker_lib = static_library('worker', files('channel.c', 'confine.c', 'connections.c', 'process.c', 'task.c'),
  include_directories: worker_inc,
  dependencies: [base_dep, os_dep, seccomp_dep], c_args: gnu_source)
worker_dep = declare_dependency(link_with: worker_lib, include_directories: worker_inc, dependencies: [base_dep, os_dep, seccomp_dep])
