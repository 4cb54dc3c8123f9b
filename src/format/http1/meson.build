http1_inc = include_directories('include')
http1_lib = static_library('http1', files('forward.c', 'framing.c', 'head.c', 'names.c', 'proxy_protocol.c', 'health_check_requests.c', 'request.c', 'response.c', 'url.c'),
  include_directories: http1_inc, dependencies: [base_dep], c_args: gnu_source)
http1_dep = declare_dependency(link_with: http1_lib, include_directories: http1_inc, dependencies: [base_dep])
