test('tarball/copy', executable('test_tarball_copy', 'test_copy.c', dependencies: [tarball_dep, dirtree_dep, check_dep],
  include_directories: include_directories('../../src/tarball'), c_args: gnu_source), suite: 'unit', timeout: 60)
