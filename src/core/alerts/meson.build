alerts_inc = include_directories('include')
alerts_lib = static_library('alerts',
  files('alerts.c', 'journal.c', 'message.c', 'outbox.c', 'receiver.c', 'watch.c'),
  include_directories: alerts_inc, dependencies: [base_dep, effect_dep, model_dep, store_dep, controllers_dep])
alerts_dep = declare_dependency(link_with: alerts_lib, include_directories: alerts_inc, dependencies: [controllers_dep])
# Provides the public headers without the core's other modules, for the drivers.
alerts_values_dep = declare_dependency(include_directories: alerts_inc, dependencies: [base_dep])
