placement_inc = include_directories('include')
placement_lib = static_library('placement', files(
    'allocator.c',
    'eligibility.c',
    'health.c',
    'preemption.c',
    'preference_list.c',
    'queue/accounts.c',
    'queue/nodes.c',
    'queue/order.c',
    'queue/outcomes.c',
    'queue/plan.c',
    'queue/quotas.c',
    'queue/reservations.c',
    'quota.c',
    'shared_gpus.c',
    'shortage.c',
    'source_queue.c',
    'topology.c',
  ),
  include_directories: placement_inc, dependencies: [base_dep, wire_dep, model_dep], c_args: core_args)
placement_dep = declare_dependency(link_with: placement_lib, include_directories: placement_inc,
  dependencies: [base_dep, wire_dep, model_dep])
