test('cli/compose/convert', executable('test_compose_convert', 'test_convert.c',
  dependencies: [compose_dep, model_dep, check_dep], c_args: gnu_source + ['-DSOURCE_DIR="' + meson.current_source_dir() + '"']),
  suite: 'unit', timeout: 60)
