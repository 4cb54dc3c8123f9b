service_inc = include_directories('include')
service_lib = static_library('service',
  files('addresses.c', 'choose.c', 'endpoints.c', 'fences.c', 'ingress_owners.c', 'ingress_table.c', 'ingresses.c', 'limits.c', 'pod_index.c', 'policies.c',
    'policy_compiler.c', 'refresh.c', 'request.c', 'table.c', 'why.c', 'workloads.c', 'written.c'),
  include_directories: service_inc, dependencies: [base_dep, effect_dep, wire_dep, spec_dep, store_dep])
service_dep = declare_dependency(link_with: service_lib, include_directories: service_inc,
  dependencies: [base_dep, effect_dep, wire_dep, spec_dep, store_dep])
# What shells see: the values, not how they are made.
service_values_dep = declare_dependency(include_directories: service_inc, dependencies: [base_dep, spec_dep])
