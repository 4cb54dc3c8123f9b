dns_inc = include_directories('include')
dns_lib = static_library('dns', files(
    'cache.c',
    'config.c',
    'message.c',
    'name.c',
    'network_aliases.c',
    'networks.c',
    'plan.c',
    'reply.c',
    'resolve.c',
    'update.c',
    'zone.c',
  ),
  include_directories: dns_inc, dependencies: [base_dep, sodium_dep])
dns_dep = declare_dependency(link_with: dns_lib, include_directories: dns_inc, dependencies: [base_dep])
