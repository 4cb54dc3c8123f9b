pool_inc = include_directories('include')
pool_lib = static_library('pool', files('child.c', 'pool.c'), include_directories: pool_inc, dependencies: [base_dep, os_dep, uv_dep],
  c_args: gnu_source)
pool_dep = declare_dependency(link_with: pool_lib, include_directories: pool_inc, dependencies: [uv_dep])
