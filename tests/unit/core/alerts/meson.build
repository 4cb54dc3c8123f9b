test('core/alerts', executable('test_alerts', 'test_alerts.c', link_with: step_test_lib,
  include_directories: include_directories('../step'), dependencies: [step_dep, check_dep]), suite: 'unit', timeout: 120)
