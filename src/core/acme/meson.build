acme_inc = include_directories('include')
acme_lib = static_library('acme',
  files('call.c', 'certificates.c', 'demand.c', 'order.c', 'plan.c', 'prepare.c', 'records.c', 'schedule.c', 'session.c', 'tasks.c'),
  include_directories: acme_inc, dependencies: [base_dep, effect_dep, model_dep, store_dep, service_dep, controllers_dep])
acme_dep = declare_dependency(link_with: acme_lib, include_directories: acme_inc, dependencies: [service_dep, controllers_dep])
# Provides the public headers without the core's other modules, for the drivers.
acme_values_dep = declare_dependency(include_directories: acme_inc, dependencies: [base_dep, model_dep])
