test('node/csi', executable('test_csi', 'test_csi.c', c_args: gnu_source,
  dependencies: [csi_dep, dirtree_dep, grpc_dep, model_dep, check_dep]), suite: 'unit', timeout: 60)
