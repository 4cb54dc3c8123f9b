test('core/alerts', executable('test_alerts', 'test_alerts.c', link_with: step_test_lib,
  dependencies: [step_dep, check_dep]), suite: 'unit', timeout: 120)
