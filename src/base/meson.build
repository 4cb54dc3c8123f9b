base_inc = include_directories('include')
base_lib = static_library('base', files(
    'address.c',
    'address_scope.c',
    'arena.c',
    'base64.c',
    'buf.c',
    'cidr.c',
    'error.c',
    'hash.c',
    'intern.c',
    'json_skip.c',
    'limit.c',
    'memory.c',
    'panic.c',
    'percent.c',
    'pod_rules.c',
    'prng.c',
    'ranges.c',
    'trail.c',
    'utf8.c',
  ),
  include_directories: base_inc, c_args: core_args)
base_dep = declare_dependency(link_with: base_lib, include_directories: base_inc)
