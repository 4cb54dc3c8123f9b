test('core/gossip', executable('test_gossip', 'test_gossip.c', dependencies: [gossip_dep, check_dep]), suite: 'unit', timeout: 180)
