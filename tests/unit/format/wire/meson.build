# Generates a table of all wire types, for tests that iterate over them.
wire_types = custom_target('wire_types',
  input: wire_schemas,
  output: 'wire_types.c',
  command: [generate_wire, '--root', meson.project_source_root(), '--types', '@OUTPUT@', '@INPUT@'],
  depend_files: wire_generator_files)
wire_test_lib = static_library('wire_test', wire_types, files('random.c'),
  include_directories: include_directories('.'), dependencies: wire_dep)
wire_test_dep = declare_dependency(link_with: wire_test_lib, include_directories: include_directories('.'),
  dependencies: [wire_dep, check_dep])

test('format/wire/codec', executable('test_wire_codec', 'test_codec.c', dependencies: wire_test_dep),
  suite: 'unit', timeout: 60)
test('format/wire/property', executable('test_wire_property', 'test_property.c', dependencies: wire_test_dep),
  suite: 'property', timeout: 120)

# Checks the golden vectors against the C codec, an independent decoder, and the current schemas in proto/.
golden_files = run_command('sh', '-c', 'ls "$1"/*.txt', 'sh', meson.current_source_dir() / 'golden',
  check: true).stdout().strip().split('\n')
test('format/wire/golden', executable('test_wire_golden', 'test_golden.c', dependencies: wire_test_dep),
  args: golden_files, suite: 'golden', timeout: 120)
python = find_program('python3')
test('format/wire/decode.py', python, args: [files('decode.py'), golden_files], suite: 'golden', timeout: 120,
  env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('format/wire/golden-verify', generate_wire, args: ['--golden', '--verify'], suite: 'golden', timeout: 60)
test('format/wire/schema', python, args: [run_unittest, files('test_schema.py')], suite: 'unit', timeout: 60,
  env: {'PYTHONDONTWRITEBYTECODE': '1'})

# Runs the same tests on a schema that uses every feature of the schema language.
subdir('features/wire')
features_lib = static_library('wire_features', features_messages, features_types, files('random.c'),
  include_directories: [include_directories('features', '.'), wire_inc, wire_private_inc],
  dependencies: [base_dep, msgpack_dep])
features_args = {
  'include_directories': [include_directories('features', '.'), wire_inc],
  'link_with': [features_lib, wire_runtime_lib],
  'dependencies': [base_dep, check_dep],
}
test('format/wire/features-property', executable('test_wire_features_property', 'test_property.c', features_messages[0],
    kwargs: features_args), suite: 'property', timeout: 120)
test('format/wire/features-golden', executable('test_wire_features_golden', 'test_golden.c', features_messages[0],
    kwargs: features_args), args: [features_vectors], suite: 'golden', timeout: 120)
test('format/wire/features-decode.py', python, args: [files('decode.py'), '--schema', files('features/features.toml'), features_vectors],
  suite: 'golden', timeout: 60, env: {'PYTHONDONTWRITEBYTECODE': '1'})
