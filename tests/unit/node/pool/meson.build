test('node/pool', executable('test_pool', 'test_pool.c', dependencies: [base_dep, pool_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
