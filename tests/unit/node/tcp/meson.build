test('node/tcp', executable('test_tcp_stream', 'test_stream.c', dependencies: [tcp_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
