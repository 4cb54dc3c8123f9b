# The simulated peers of tests/release/thousand.
peers_exe = executable('shoal-peers', 'apps.c', 'main.c', 'network.c', 'protocol.c',
  dependencies: [gossip_dep, membership_dep, model_dep, store_dep, transport_dep, wire_dep],
  c_args: gnu_source, link_args: static_exe ? ['-static'] : [], build_by_default: false)
