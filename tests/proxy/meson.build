test('proxy', executable('test_proxy', 'test_proxy.c', dependencies: [proxy_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
test('proxy-budget', executable('test_proxy_budget', 'test_budget.c', dependencies: [proxy_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
test('proxy-anon-pool',
  executable('test_proxy_anon_pool', 'test_anon_pool.c', dependencies: [proxy_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
