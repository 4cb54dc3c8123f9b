spdy_inc = include_directories('include')
spdy_lib = static_library('spdy', files('spdy.c'),
  include_directories: spdy_inc, dependencies: [base_dep, zlib_dep], c_args: gnu_source)
spdy_dep = declare_dependency(link_with: spdy_lib, include_directories: spdy_inc, dependencies: [base_dep, zlib_dep])
