service_inc = include_directories('include')
service_lib = static_library('service',
  files(
    'address_allocation.c',
    'address_conflicts.c',
    'address_pools.c',
    'endpoints.c',
    'explain.c',
    'gateway_attach.c',
    'gateway_claims.c',
    'gateway_references.c',
    'gateway_routes.c',
    'ingress_owners.c',
    'ingress_ports.c',
    'ingress_table.c',
    'limits.c',
    'manual_endpoints.c',
    'on_demand.c',
    'pod_index.c',
    'pod_templates.c',
    'policies.c',
    'policy_budget.c',
    'policy_check.c',
    'policy_compiler.c',
    'port_requests.c',
    'refresh.c',
    'table.c',
    'tenant_request.c',
  ),
  include_directories: service_inc, dependencies: [base_dep, effect_dep, wire_dep, model_dep, store_dep])
service_dep = declare_dependency(link_with: service_lib, include_directories: service_inc,
  dependencies: [base_dep, effect_dep, wire_dep, model_dep, store_dep])
# Provides the public headers without the library, for code outside the core that only reads the results.
service_values_dep = declare_dependency(include_directories: service_inc, dependencies: [base_dep, model_dep])
