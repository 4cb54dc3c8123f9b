gossip_inc = include_directories('include')
gossip_lib = static_library('gossip', files('batches.c', 'duplicate_cache.c', 'gossip.c', 'lane.c'),
  include_directories: gossip_inc, dependencies: [base_dep], c_args: core_args)
gossip_dep = declare_dependency(link_with: gossip_lib, include_directories: gossip_inc, dependencies: [base_dep])
