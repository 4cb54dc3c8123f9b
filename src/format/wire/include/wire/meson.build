# The header is generated in this directory, so that it can be included as "wire/wire_messages.h".
# Add new schema files from proto/ to this list.
wire_schemas = files(
  '../../../../../proto/gossip.toml',
)
wire_generator_files = files(
  '../../../../../scripts/generate/wiregen/c_header.py',
  '../../../../../scripts/generate/wiregen/c_source.py',
  '../../../../../scripts/generate/wiregen/c_tables.py',
  '../../../../../scripts/generate/wiregen/c_text.py',
  '../../../../../scripts/generate/wiregen/c_types.py',
  '../../../../../scripts/generate/wiregen/golden.py',
  '../../../../../scripts/generate/wiregen/pack.py',
  '../../../../../scripts/generate/wiregen/schema.py',
)
generate_wire = find_program('../../../../../scripts/generate/wire')
wire_messages = custom_target('wire_messages',
  input: wire_schemas,
  output: ['wire_messages.h', 'wire_messages.c'],
  command: [generate_wire, '--root', meson.project_source_root(), '--header', '@OUTPUT0@', '--source', '@OUTPUT1@', '@INPUT@'],
  depend_files: wire_generator_files)
