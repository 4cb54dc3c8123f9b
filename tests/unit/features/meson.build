test('features/alerts', executable('test_alerts', 'alerts/test_alerts.c', link_with: step_test_lib,
  dependencies: [step_dep, check_dep]), suite: 'unit', timeout: 120)
foreach name : ['controller', 'plan', 'schedule']
  test('features/certificates/' + name,
    executable('test_certificates_' + name, 'certificates/test_' + name + '.c', link_with: step_test_lib,
      dependencies: [step_dep, sim_dep, controllers_dep, service_dep, membership_dep, gossip_dep, register_dep, check_dep]),
    suite: 'unit', timeout: 120)
endforeach
