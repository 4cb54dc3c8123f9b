grpc_inc = include_directories('include')
grpc_lib = static_library('grpc', files('health.c', 'session.c', 'socket.c'), include_directories: grpc_inc,
  dependencies: [base_dep, os_dep, nghttp2_dep, uv_dep], c_args: gnu_source)
grpc_dep = declare_dependency(link_with: grpc_lib, include_directories: grpc_inc, dependencies: [base_dep, uv_dep])
