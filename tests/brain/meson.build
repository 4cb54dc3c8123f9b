core_libs = [base_lib, effect_lib, wire_runtime_lib, wire_lib, spec_lib, member_lib, gossip_lib, store_lib, register_lib,
             place_lib, service_lib, control_lib, brain_lib]
check_imports = find_program('check_imports.py')
test('brain/imports', check_imports, args: core_libs, suite: 'unit')
test('brain/imports-finds', check_imports, suite: 'unit',
  args: ['--expect', 'time', '--expect', 'rand', '--expect', 'puts', '--expect', 'impure_calls_count',
         '--expect', 'impure_started', static_library('impure', 'impure.c'), core_libs])

brain_test_lib = static_library('brain_test', files('cluster.c'), dependencies: [brain_dep, check_dep])
foreach name : ['acks', 'autoscaler', 'bootstrap', 'bindings', 'bulk', 'capacity', 'claimtemplates', 'clocks', 'duplicates', 'edge', 'garbage', 'leaving', 'life', 'once', 'problems', 'quarantine', 'remote', 'rollout']
  test('brain/' + name, executable('test_brain_' + name, 'test_' + name + '.c', link_with: brain_test_lib,
      dependencies: [brain_dep, check_dep]), suite: 'unit', timeout: 180)
endforeach
brain_town = static_library('brain_town', 'town.c', dependencies: [brain_dep, check_dep])
foreach name : ['bans', 'keys']
  test('brain/' + name, executable('test_brain_' + name, 'test_' + name + '.c', link_with: brain_town,
      include_directories: include_directories('../../src'), dependencies: [brain_dep, check_dep]),
    suite: 'unit', timeout: 300)
endforeach
