dirtree_inc = include_directories('include')
dirtree_lib = static_library('dirtree', files(
    'attribute.c',
    'checksum.c',
    'compact.c',
    'contents.c',
    'delta.c',
    'extents.c',
    'index.c',
    'journal.c',
    'match.c',
    'measure.c',
    'mirror.c',
    'mirror_pass.c',
    'receive.c',
    'record.c',
    'remove.c',
    'scratch.c',
    'send.c',
    'set_group.c',
    'settle.c',
    'spool.c',
    'times.c',
    'update.c',
    'walk.c',
  ), include_directories: dirtree_inc, dependencies: [base_dep, os_dep],
  c_args: gnu_source)
dirtree_dep = declare_dependency(link_with: dirtree_lib, include_directories: dirtree_inc, dependencies: [base_dep, os_dep])
# Exposes the walker, the safe opening of files and the records of a stream to the repository module.
dirtree_private_dep = declare_dependency(include_directories: '.')
