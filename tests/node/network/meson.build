test('podnet_pool', executable('podnet_pool', 'test_pool.c', c_args: gnu_source,
  include_directories: include_directories('../../../src/node/network'), dependencies: [network_dep, check_dep]), suite: 'unit')
test('podnet', executable('podnet_test', 'test_podnet.c', 'place.c', c_args: gnu_source, dependencies: [network_dep, check_dep]),
  suite: 'integration', timeout: 120)
test('podnet_rules', executable('podnet_rules', 'test_rules.c', 'place.c', c_args: gnu_source, dependencies: [network_dep, check_dep]),
  suite: 'integration', timeout: 120)
test('podnet_watch', executable('podnet_watch', 'test_watch.c', 'place.c', c_args: gnu_source, dependencies: [network_dep, check_dep]),
  suite: 'integration', timeout: 120)
test('podnet_fences', executable('podnet_fences', 'test_fences.c', 'place.c', c_args: gnu_source, dependencies: [network_dep, check_dep]),
  suite: 'integration', timeout: 120)
test('podnet_frontends', executable('podnet_frontends', 'test_frontends.c', 'place.c', c_args: gnu_source, dependencies: [network_dep, check_dep]),
  suite: 'integration', timeout: 120)
test('podnet_tunnel', executable('podnet_tunnel', 'test_tunnel.c', 'place.c', c_args: gnu_source, dependencies: [network_dep, check_dep]),
  suite: 'integration', timeout: 120)
test('podnet_routes', executable('podnet_routes', 'test_routes.c', 'place.c', c_args: gnu_source, dependencies: [network_dep, check_dep]),
  suite: 'integration', timeout: 120)
