alerts_inc = include_directories('include')
alerts_lib = static_library('alerts',
  files('alerts.c', 'journal.c', 'message.c', 'outbox.c', 'receiver.c', 'watch.c'),
  include_directories: alerts_inc, dependencies: [base_dep, model_dep, step_dep])
alerts_dep = declare_dependency(link_with: alerts_lib, include_directories: alerts_inc, dependencies: [base_dep, model_dep, step_dep])
