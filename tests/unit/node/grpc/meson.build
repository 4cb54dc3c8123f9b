test('node/grpc', executable('test_grpc', 'test_grpc.c', dependencies: [grpc_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
