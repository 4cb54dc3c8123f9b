websocket_inc = include_directories('include')
websocket_lib = static_library('websocket', files('websocket.c'),
  include_directories: websocket_inc, dependencies: [base_dep, crypto_dep], c_args: gnu_source)
websocket_dep = declare_dependency(link_with: websocket_lib, include_directories: websocket_inc, dependencies: [base_dep, crypto_dep])
