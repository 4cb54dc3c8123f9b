tcp_inc = include_directories('include')
tcp_lib = static_library('tcp', files('stream.c'), include_directories: tcp_inc, dependencies: [base_dep, tls_dep, uv_dep],
  c_args: gnu_source)
tcp_dep = declare_dependency(link_with: tcp_lib, include_directories: tcp_inc, dependencies: [base_dep, uv_dep])
