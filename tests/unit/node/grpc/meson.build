test('node/grpc', executable('test_grpc', 'test_grpc.c', dependencies: [grpc_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
test('node/grpc/health', executable('test_grpc_health', 'test_health.c', dependencies: [grpc_dep, check_dep]), suite: 'unit')
