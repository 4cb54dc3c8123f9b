test('core/gossip', executable('test_gossip', 'test_gossip.c', dependencies: [gossip_dep, check_dep]), suite: 'unit', timeout: 180)
test('core/gossip/batches', executable('test_gossip_batches', 'test_batches.c', dependencies: [gossip_dep, check_dep]), suite: 'unit', timeout: 180)
