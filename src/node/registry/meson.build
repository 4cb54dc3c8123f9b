registry_inc = include_directories('include')
registry_lib = static_library('registry',
  files(
    'basic_and_bearer_auth.c',
    'challenge.c',
    'config_mirrors_credential_order.c',
    'credentials_host_matching.c',
    'endpoint.c',
    'push.c',
  ),
  client_only ? [] : files('client.c', 'credential_helpers.c', 'registry.c'), # The client only pushes.
  include_directories: registry_inc,
  dependencies: [base_dep, os_dep, model_dep, image_dep, http_dep, client_only ? [] : worker_dep, jansson_dep, crypto_dep],
  c_args: gnu_source)
registry_dep = declare_dependency(link_with: registry_lib, include_directories: registry_inc,
  dependencies: [base_dep, model_dep, image_dep, http_dep, jansson_dep, crypto_dep])
