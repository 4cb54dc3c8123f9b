membership_inc = include_directories('include')
membership_lib = static_library('membership', files(
    'absence.c',
    'accusation.c',
    'contact.c',
    'idle_connection_watch.c',
    'indirect_probe.c',
    'inquiry.c',
    'link_loss.c',
    'output.c',
    'own_record.c',
    'probe.c',
    'protocol_time.c',
    'push_pull.c',
    'queries.c',
    'receive.c',
    'record.c',
    'record_merge.c',
    'record_query.c',
    'roster.c',
    'send.c',
    'status.c',
    'suspect.c',
    'suspicion_timeout.c',
    'table.c',
    'timing.c',
    'transition.c',
  ),
  include_directories: membership_inc, dependencies: [base_dep, effect_dep, wire_dep, seal_values_dep], c_args: core_args)
membership_dep = declare_dependency(link_with: membership_lib, include_directories: membership_inc,
  dependencies: [base_dep, wire_dep, seal_values_dep])
# Exposes the internal headers to tests.
membership_private_dep = declare_dependency(include_directories: include_directories('.'), dependencies: membership_dep)
