os_inc = include_directories('include')
os_lib = static_library('os', files('close.c', 'file.c', 'service_files.c', 'sockaddr.c', 'space.c', 'thread.c'),
  client_only ? files('platform_posix.c') : files('platform_linux.c', 'program.c'), include_directories: os_inc,
  dependencies: [base_dep, dependency('threads')], c_args: gnu_source)
os_dep = declare_dependency(link_with: os_lib, include_directories: os_inc, dependencies: [base_dep])
