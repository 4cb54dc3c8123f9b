member_cluster = static_library('member_cluster', 'cluster.c', 'cluster_network.c', 'cluster_wait.c', dependencies: [membership_dep, gossip_dep, effect_dep, seal_dep], c_args: core_args)
member_cluster_dep = declare_dependency(link_with: member_cluster,
  dependencies: [membership_dep, gossip_dep, effect_dep, seal_dep, check_dep])
foreach t : [
    ['member_edge_identity', 'test_edge_identity.c', 'unit', 120],
    ['member_edge_network', 'test_edge_network.c', 'unit', 300],
    ['member_signed', 'test_signed.c', 'unit', 300],
    ['member_edge_time', 'test_edge_time.c', 'unit', 300],
    ['member_rules', 'test_rules.c', 'unit', 120],
    ['member_heal', 'test_heal.c', 'unit', 120],
    ['member_watch', 'test_watch.c', 'unit', 300],
    ['member_laws', 'test_laws.c', 'property', 600],
    ['member_detection', 'test_detection.c', 'property', 300],
  ]
  test(t[0], executable('test_' + t[0], t[1], dependencies: member_cluster_dep), suite: t[2], timeout: t[3])
endforeach
test('member_parts', executable('test_membership_parts', 'test_parts.c', dependencies: [membership_private_dep, check_dep]),
  suite: 'unit', timeout: 60)
test('member_coordinate', executable('test_membership_coordinate', 'test_coordinate.c', dependencies: [membership_private_dep, check_dep]),
  suite: 'property', timeout: 60)
