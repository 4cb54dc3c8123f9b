test('core/acme/schedule', executable('test_acme_schedule', 'test_schedule.c',
  dependencies: [acme_dep, check_dep]), suite: 'unit')
test('core/acme/plan', executable('test_acme_plan', 'test_plan.c', link_with: step_test_lib,
  dependencies: [acme_dep, step_dep, sim_dep, membership_dep, gossip_dep, register_dep, check_dep]), suite: 'unit', timeout: 120)
test('core/acme/controller', executable('test_acme_controller', 'test_controller.c', link_with: step_test_lib,
  dependencies: [step_dep, sim_dep, check_dep]), suite: 'unit', timeout: 120)
