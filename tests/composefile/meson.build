test('composefile/convert', executable('test_composefile_convert', 'test_convert.c',
  dependencies: [composefile_dep, spec_dep, check_dep], c_args: gnu_source + ['-DFOLDER="' + meson.current_source_dir() + '"']),
  suite: 'unit', timeout: 60)
