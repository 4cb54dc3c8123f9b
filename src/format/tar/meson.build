tar_inc = include_directories('include')
tar_lib = static_library('tar', files('destination.c', 'header.c', 'members.c', 'pack.c', 'unpack.c', 'writer.c'),
  client_only ? [] : files('preload.c'), include_directories: tar_inc,
  dependencies: [base_dep, os_dep, archive_dep], c_args: gnu_source)
tar_dep = declare_dependency(link_with: tar_lib, include_directories: tar_inc, dependencies: [base_dep, archive_dep])
