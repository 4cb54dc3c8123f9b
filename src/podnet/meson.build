podnet_inc = include_directories('include')
podnet_lib = static_library('podnet', files('attach.c', 'cidr.c', 'conntrack.c', 'fences.c', 'gateway.c', 'guard.c', 'link.c', 'nft.c', 'nft_rule.c', 'nodes.c', 'overlaps.c', 'podnet.c', 'pool.c', 'ports.c',
  'routes.c', 'rules.c', 'sysctl.c', 'trouble.c', 'tunnel.c', 'frontends.c', 'frontends_table.c', 'watch.c', 'wireguard.c'),
  c_args: gnu_source,
  include_directories: podnet_inc,
  dependencies: [base_dep, nl_dep, dependency('threads')])
podnet_dep = declare_dependency(link_with: podnet_lib, include_directories: podnet_inc,
  dependencies: [base_dep, nl_dep, dependency('threads')])
