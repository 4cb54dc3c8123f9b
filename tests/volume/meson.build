test('volume/volume', executable('test_volume', 'test_volume.c', dependencies: [volume_dep, dirtree_dep, check_dep],
  c_args: gnu_source), suite: 'unit', timeout: 60)
