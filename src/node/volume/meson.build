volume_inc = include_directories('include')
volume_lib = static_library('volume', files(
    'captures.c',
    'conversion.c',
    'filesystem.c',
    'filesystem_image.c',
    'filesystem_size.c',
    'filesystem_snapshots.c',
    'import.c',
    'manifest.c',
    'receipt.c',
    'rename.c',
    'replica.c',
    'replica_lock.c',
    'replica_record.c',
    'sender.c',
    'snapshots.c',
    'state.c',
    'trash.c',
    'update.c',
    'volume.c',
  ),
  include_directories: volume_inc, dependencies: [base_dep, os_dep, dirtree_dep, jansson_dep], c_args: gnu_source)
volume_dep = declare_dependency(link_with: volume_lib, include_directories: volume_inc, dependencies: [base_dep, os_dep, dirtree_dep])
