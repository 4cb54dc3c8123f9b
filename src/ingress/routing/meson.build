routing_inc = include_directories('include')
routing_lib = static_library('routing',
  files('access.c', 'anon_pool.c', 'balance.c', 'budget.c', 'canary.c', 'conditions.c', 'cors.c', 'endpoint.c', 'fields.c', 'form.c', 'forward_auth.c', 'openai.c', 'routes.c', 'slots.c', 'upload_window.c'),
  include_directories: routing_inc, dependencies: [base_dep, http1_dep], c_args: gnu_source)
routing_dep = declare_dependency(link_with: routing_lib, include_directories: routing_inc, dependencies: [base_dep, http1_dep])
