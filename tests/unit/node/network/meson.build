network_test_deps = [network_dep, check_dep]
test('node/network/address_conflict_detection', executable('test_network_address_conflict_detection', 'test_address_conflict_detection.c', dependencies: network_test_deps), suite: 'unit')
test('node/network/ip_pool', executable('test_network_ip_pool', 'test_ip_pool.c', c_args: gnu_source,
  dependencies: network_test_deps), suite: 'unit')
test('node/network/port_table', executable('test_network_port_table', 'test_port_table.c', c_args: gnu_source,
  dependencies: network_test_deps), suite: 'unit')
test('node/network/path_finder', executable('test_network_path_finder', 'test_path_finder.c',
  dependencies: network_test_deps), suite: 'unit')
network_netns = static_library('network_netns', 'netns.c', c_args: gnu_source, dependencies: network_test_deps)
foreach name : ['floating', 'forwarding', 'loopback', 'network_policy', 'masquerade_and_dns_redirect', 'podnet', 'reconcile', 'route_overlaps',
  'service_rules', 'tunnel']
  test('node/network/' + name,
    executable('test_network_' + name, 'test_' + name + '.c', link_whole: network_netns,
      c_args: gnu_source, link_args: name == 'service_rules' ? ['-Wl,--wrap=bind,--wrap=nft_commit'] : [],
      dependencies: [network_test_deps, jansson_dep]),
    suite: 'integration', timeout: 120)
endforeach
