test('format/tar/copy', executable('test_tar_copy', 'test_copy.c', dependencies: [tar_dep, dirtree_dep, check_dep],
  c_args: gnu_source), suite: 'unit', timeout: 60)
