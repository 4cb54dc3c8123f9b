tcp_inc = include_directories('include')
tcp_lib = static_library('tcp', files('parser_worker.c', 'parsers.c', 'query.c', 'stream.c', 'tls_worker.c'), include_directories: tcp_inc,
  dependencies: [base_dep, os_dep, tls_dep, worker_dep, uv_dep], c_args: gnu_source)
tcp_dep = declare_dependency(link_with: tcp_lib, include_directories: tcp_inc, dependencies: [base_dep, worker_dep, uv_dep])
