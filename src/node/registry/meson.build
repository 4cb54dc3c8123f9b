registry_inc = include_directories('include')
registry_lib = static_library('registry',
  files(
    'challenge.c',
    'client.c',
    'config.c',
    'credentials.c',
    'endpoint.c',
    'push.c',
    'registry.c',
    'token.c',
  ),
  include_directories: registry_inc,
  dependencies: [base_dep, os_dep, model_dep, image_dep, http_dep, worker_dep, jansson_dep, crypto_dep], c_args: gnu_source)
registry_dep = declare_dependency(link_with: registry_lib, include_directories: registry_inc,
  dependencies: [base_dep, model_dep, image_dep, http_dep, jansson_dep, crypto_dep])
# Exposes the internal headers to tests and the fuzz harness.
registry_private_dep = declare_dependency(include_directories: '.')
