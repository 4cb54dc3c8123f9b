disk_inc = include_directories('include')
disk_lib = static_library('disk', files(
    'backup.c',
    'batch.c',
    'commit.c',
    'disk.c',
    'lock.c',
    'mapped.c',
    'read.c',
    'record.c',
    'reserve.c',
    'restore.c',
    'salvage.c',
    'verify.c',
  ),
  include_directories: disk_inc, dependencies: [base_dep, os_dep, lmdb_dep], c_args: gnu_source)
disk_dep = declare_dependency(link_with: disk_lib, include_directories: disk_inc, dependencies: [base_dep, lmdb_dep])
