dockerfile_inc = include_directories('include')
dockerfile_lib = static_library('dockerfile', files(
    'expand.c',
    'flags.c',
    'ignore.c',
    'line_reader.c',
    'mode.c',
    'parse.c',
    'words.c',
  ),
  include_directories: dockerfile_inc, dependencies: [base_dep, jansson_dep], c_args: gnu_source)
dockerfile_dep = declare_dependency(link_with: dockerfile_lib, include_directories: dockerfile_inc, dependencies: [base_dep])
