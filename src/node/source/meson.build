source_inc = include_directories('include')
source_lib = static_library('source', files(
    'download.c',
    'hub.c',
    'listing.c',
    'request.c',
    's3.c',
  ),
  include_directories: source_inc, c_args: gnu_source,
  dependencies: [base_dep, http_dep, model_dep, repository_dep, tar_dep, crypto_dep, jansson_dep])
source_dep = declare_dependency(link_with: source_lib, include_directories: source_inc, dependencies: [base_dep, jansson_dep])
