source_inc = include_directories('include')
source_lib = static_library('source', files(
    'channel.c',
    'download.c',
    'hugging_face.c',
    'include_exclude_listing.c',
    'redirects_and_rate_limits.c',
    'resumable_file.c',
    's3.c',
  ),
  include_directories: source_inc, c_args: gnu_source,
  dependencies: [base_dep, os_dep, http_dep, image_dep, model_dep, repository_dep, jansson_dep])
source_dep = declare_dependency(link_with: source_lib, include_directories: source_inc, dependencies: [base_dep, image_dep, jansson_dep])
