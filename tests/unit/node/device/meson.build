test('node/device', executable('test_device', 'test_device.c', dependencies: [device_dep, dirtree_dep, check_dep], c_args: gnu_source),
  suite: 'unit', timeout: 60)
test('node/device/plugins', executable('test_device_plugins', 'test_plugins.c', c_args: gnu_source,
  dependencies: [device_dep, grpc_dep, model_dep, check_dep]), suite: 'unit')
