test('core/gateway/gateways', executable('test_gateways', 'test_gateways.c', link_with: step_test_lib,
  dependencies: [step_dep, check_dep]), suite: 'unit', timeout: 120)
