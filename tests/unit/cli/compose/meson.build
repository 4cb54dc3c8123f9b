foreach name : ['naming', 'projects', 'reference']
  test('cli/compose/' + name, executable('test_compose_' + name, 'test_' + name + '.c', dependencies: [compose_dep, model_dep, os_dep, check_dep],
    c_args: gnu_source + ['-DSOURCE_DIR="' + meson.current_source_dir() + '"']),
    suite: 'unit', timeout: 120)
endforeach
