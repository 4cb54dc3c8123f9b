# Generates a second "wire/wire_messages.h". The feature tests put it before the real one in their include path.
features_messages = custom_target('features_messages',
  input: '../features.toml',
  output: ['wire_messages.h', 'wire_messages.c'],
  command: [generate_wire, '--root', meson.project_source_root(), '--header', '@OUTPUT0@', '--source', '@OUTPUT1@', '@INPUT@'],
  depend_files: wire_generator_files)
features_types = custom_target('features_types',
  input: '../features.toml',
  output: 'wire_types.c',
  command: [generate_wire, '--root', meson.project_source_root(), '--types', '@OUTPUT@', '@INPUT@'],
  depend_files: wire_generator_files)
features_vectors = custom_target('features_vectors',
  input: '../features.toml',
  output: 'vectors.txt',
  build_by_default: true,
  command: [generate_wire, '--root', meson.project_source_root(), '--vectors', '@OUTPUT@', '@INPUT@'],
  depend_files: wire_generator_files)
