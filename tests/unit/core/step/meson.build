core_libs = [base_lib, effect_lib, wire_runtime_lib, wire_lib, model_lib, membership_lib, gossip_lib, store_lib, register_lib,
             placement_lib, service_lib, controllers_lib, step_lib, step_features_lib, gateway_lib]
check_imports = find_program('check_imports.py')
test('core/step/imports', check_imports, args: core_libs, suite: 'unit')
test('core/step/imports-finds', check_imports, suite: 'unit',
  args: ['--expect', 'time', '--expect', 'rand', '--expect', 'puts', '--expect', 'impure_calls_count',
         '--expect', 'impure_started', static_library('impure', 'impure.c'), core_libs])

foreach name : ['acks', 'admission', 'adoption', 'autoscaler', 'backups', 'bad_peers', 'bindings', 'bootstrap', 'bulk', 'canaries', 'capacity', 'claim_templates', 'clocks', 'commits', 'csi', 'damage', 'duplicates', 'endpoint_batches', 'evictions', 'features', 'finished', 'garbage_collection', 'inbox', 'joins', 'leave', 'lifecycle', 'links', 'outdated', 'pending_pods', 'pod_objects', 'problems', 'quarantine', 'quotas', 'relay', 'reloader', 'remote_volumes', 'reservations', 'rollout', 'run_once', 'scale_down', 'scale_to_zero', 'silent_endpoints', 'sources', 'templates', 'volume_requests', 'yielding']
  test('core/step/' + name, executable('test_step_' + name, 'test_' + name + '.c', link_with: step_test_lib,
      dependencies: [step_dep, check_dep]), suite: 'unit', timeout: 180)
endforeach
step_silence_rig = static_library('step_silence_rig', 'silence_rig.c', link_with: step_test_lib, dependencies: [step_dep, check_dep])
foreach name : ['exits', 'flapping', 'restarts', 'silence', 'temporary']
  test('core/step/' + name, executable('test_step_' + name, 'test_' + name + '.c', link_with: step_silence_rig,
      dependencies: [step_dep, check_dep]), suite: 'unit', timeout: 180)
endforeach
test('core/step/paths', executable('test_step_paths', 'test_paths.c', link_with: step_test_lib,
    dependencies: [step_dep, check_dep] + step_options['dependencies']), suite: 'unit', timeout: 180)
step_key_cluster = static_library('step_key_cluster', 'key_cluster.c', dependencies: [step_dep, check_dep])
foreach name : ['bans', 'keys']
  test('core/step/' + name, executable('test_step_' + name, 'test_' + name + '.c', link_with: step_key_cluster,
      dependencies: [step_dep, check_dep]),
    suite: 'unit', timeout: 300)
endforeach
