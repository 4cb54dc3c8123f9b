test('node/tcp', executable('test_tcp_stream', 'test_stream.c', dependencies: [tcp_dep, ssl_dep, crypto_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
test('node/tcp/query', executable('test_tcp_query', 'test_query.c', dependencies: [tcp_dep, check_dep, fake_clock_dep], c_args: gnu_source,
  include_directories: '../../../../src/node/tcp'), suite: 'unit', timeout: 60)
