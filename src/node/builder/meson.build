builder_inc = include_directories('include')
builder_lib = static_library('builder', files('builder.c', 'control.c', 'fetcher.c', 'sandbox.c', 'spawn.c'),
  include_directories: builder_inc, c_args: gnu_source,
  dependencies: [base_dep, os_dep, model_dep, runtime_dep, source_dep, worker_dep, uv_dep, jansson_dep])
builder_dep = declare_dependency(link_with: builder_lib, include_directories: builder_inc, dependencies: [base_dep, jansson_dep])
