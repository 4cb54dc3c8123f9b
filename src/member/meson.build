member_inc = include_directories('include')
member_lib = static_library('member', files('accuse.c', 'change.c', 'clock.c', 'contact.c', 'coordinate.c', 'exchange.c', 'guard.c',
  'inquiry.c', 'neighbour.c', 'output.c', 'probe.c', 'receive.c', 'record.c', 'records.c', 'relay.c', 'roster.c', 'self.c', 'send.c',
  'status.c', 'stranger.c', 'suspect.c', 'table.c', 'timing.c', 'view.c', 'window.c'),
  include_directories: member_inc, dependencies: [base_dep, effect_dep, wire_dep, seal_values_dep], c_args: core_args)
member_dep = declare_dependency(link_with: member_lib, include_directories: member_inc,
  dependencies: [base_dep, wire_dep, seal_values_dep])
# For tests of the parts.
member_private_dep = declare_dependency(include_directories: include_directories('.'), dependencies: member_dep)
