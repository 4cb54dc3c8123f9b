brain_lib = static_library('brain', files('acks.c', 'archive.c', 'bans.c', 'bindings.c', 'bootstrap.c', 'brain.c', 'capacity.c', 'clock_choice.c', 'clocks.c', 'copies.c', 'deletion.c', 'digests.c', 'identity.c', 'introduce.c', 'held.c', 'keys.c', 'leaving.c', 'limits.c', 'notify.c', 'problems.c', 'protocol.c', 'quarantine.c', 'receive.c',
  'records.c', 'registers.c', 'requests.c', 'ring.c', 'rotation.c', 'rounds.c', 'rumours.c', 'swim.c', 'view.c', 'withdrawals.c'),
  include_directories: shoal_inc,
  dependencies: [base_dep, effect_dep, wire_dep, spec_dep, seal_values_dep, member_dep, gossip_dep, store_dep, register_dep, service_dep, control_dep], c_args: core_args)
# Shells see the brain's public header, the values of service, and layers 0 and 1; the core's modules are only linked.
brain_dep = declare_dependency(link_with: brain_lib, include_directories: shoal_inc,
  dependencies: [base_dep, effect_dep, wire_dep, spec_dep, seal_values_dep, service_values_dep])
