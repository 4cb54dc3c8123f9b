membership_inc = include_directories('include')
membership_lib = static_library('membership', files(
    'absence.c',
    'accusation.c',
    'contact.c',
    'inquiry.c',
    'link_loss.c',
    'output.c',
    'probe.c',
    'protocol_time.c',
    'push_pull.c',
    'receive.c',
    'record.c',
    'record_merge.c',
    'record_query.c',
    'relay.c',
    'roster.c',
    'self.c',
    'send.c',
    'status.c',
    'suspect.c',
    'suspicion_timeout.c',
    'table.c',
    'timing.c',
    'transition.c',
    'view.c',
    'watch.c',
  ),
  include_directories: membership_inc, dependencies: [base_dep, effect_dep, wire_dep, seal_values_dep], c_args: core_args)
membership_dep = declare_dependency(link_with: membership_lib, include_directories: membership_inc,
  dependencies: [base_dep, wire_dep, seal_values_dep])
# Exposes the internal headers to tests.
membership_private_dep = declare_dependency(include_directories: include_directories('.'), dependencies: membership_dep)
