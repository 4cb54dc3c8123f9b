transport_inc = include_directories('include')
transport_lib = static_library('transport',
  files(
    'accept.c',
    'connection.c',
    'connection_bulk.c',
    'connection_read.c',
    'connection_write.c',
    'message.c',
    'net.c',
    'packet_filter.c',
    'resolve.c',
    'token_file.c',
    'tunnel.c',
    'udp.c',
    'watch_connections.c',
  ),
  include_directories: transport_inc, dependencies: [base_dep, os_dep, pool_dep, seal_dep, resolver_dep, uv_dep, cares_dep], c_args: gnu_source)
transport_dep = declare_dependency(link_with: transport_lib, include_directories: transport_inc,
  dependencies: [base_dep, seal_dep, resolver_dep, uv_dep, cares_dep])
# Exposes the internal headers to tests.
transport_private_dep = declare_dependency(include_directories: '.', dependencies: [pool_dep])
