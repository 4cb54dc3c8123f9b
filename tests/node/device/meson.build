test('node/device', executable('test_device', 'test_device.c', dependencies: [device_dep, dirtree_dep, check_dep], c_args: gnu_source),
  suite: 'unit', timeout: 60)
