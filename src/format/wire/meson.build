subdir('include/wire')
wire_inc = include_directories('include')
wire_private_inc = include_directories('.')
# Support code for the generated codecs. It is a separate library, so that tests can use it with another schema.
wire_runtime_lib = static_library('wire_runtime', files(
    'codec.c',
    'dump.c',
    'peek.c',
    'reader.c',
    'rules.c',
    'writer.c',
  ),
  include_directories: wire_inc, dependencies: [base_dep, msgpack_dep], c_args: core_args)
wire_lib = static_library('wire', wire_messages, link_with: wire_runtime_lib,
  include_directories: [wire_inc, wire_private_inc], dependencies: [base_dep, msgpack_dep], c_args: core_args)
wire_dep = declare_dependency(link_with: wire_lib, include_directories: wire_inc, sources: wire_messages[0],
  dependencies: [base_dep])
