membership_test_lib = static_library('membership_test', 'cluster.c', 'cluster_network.c', 'cluster_wait.c',
  dependencies: [membership_dep, gossip_dep, effect_dep, seal_dep], c_args: core_args)
membership_test_dep = declare_dependency(link_with: membership_test_lib,
  dependencies: [membership_dep, gossip_dep, effect_dep, seal_dep, check_dep])
membership_internals_dep = [membership_private_dep, check_dep]

# Each row is: name, dependencies, suite, timeout.
foreach row : [
    ['detection', membership_test_dep, 'property', 300],
    ['identity', membership_test_dep, 'unit', 120],
    ['internals', membership_internals_dep, 'unit', 60],
    ['network_faults', membership_test_dep, 'unit', 300],
    ['property', membership_test_dep, 'property', 600],
    ['rejoin', membership_test_dep, 'unit', 120],
    ['rules', membership_test_dep, 'unit', 120],
    ['signed', membership_test_dep, 'unit', 300],
    ['time', membership_test_dep, 'unit', 300],
    ['watch', membership_test_dep, 'unit', 300],
  ]
  test('core/membership/' + row[0], executable('test_membership_' + row[0], 'test_' + row[0] + '.c', dependencies: row[1]),
    suite: row[2], timeout: row[3])
endforeach
