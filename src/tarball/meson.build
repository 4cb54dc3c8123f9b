tarball_inc = include_directories('include')
tarball_lib = static_library('tarball', files('header.c', 'pack.c', 'place.c', 'unpack.c'), include_directories: tarball_inc,
  dependencies: [base_dep], c_args: gnu_source)
tarball_dep = declare_dependency(link_with: tarball_lib, include_directories: tarball_inc, dependencies: [base_dep])
# The internal headers, for the fuzz harness.
tarball_private_dep = declare_dependency(include_directories: '.')
