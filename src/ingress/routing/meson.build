routing_inc = include_directories('include')
routing_lib = static_library('routing',
  files('address_lists_and_basic_auth.c', 'canary_header_cookie_weight.c', 'concurrency_queue.c', 'connection_and_memory_budget.c',
    'cors.c', 'fields.c', 'form.c', 'forward_auth.c', 'load_balancing.c', 'model_endpoint.c', 'openai.c',
    'request_matching.c', 'routes_host_and_path.c', 'unauthenticated_clients.c', 'upload_window.c'),
  include_directories: routing_inc, dependencies: [base_dep, http1_dep], c_args: gnu_source)
routing_dep = declare_dependency(link_with: routing_lib, include_directories: routing_inc, dependencies: [base_dep, http1_dep])
