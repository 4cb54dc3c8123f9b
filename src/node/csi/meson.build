csi_inc = include_directories('include')
csi_lib = static_library('csi', files(
    'csi.c',
    'driver_registration.c',
    'fs_group.c',
    'messages.c',
    'mount_table.c',
    'mount_unmount_steps.c',
    'records.c',
  ),
  include_directories: csi_inc, c_args: gnu_source,
  dependencies: [base_dep, os_dep, model_dep, dirtree_dep, grpc_dep, pool_dep, jansson_dep, sodium_dep])
csi_dep = declare_dependency(link_with: csi_lib, include_directories: csi_inc, dependencies: [base_dep, jansson_dep, uv_dep])
