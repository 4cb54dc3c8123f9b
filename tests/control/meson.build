control_test_lib = static_library('control_test', files('peers.c', 'voters.c', 'world.c'), include_directories: include_directories('.', '../../src/control'),
  dependencies: [control_dep, check_dep], c_args: core_args)
control_test_dep = declare_dependency(link_with: control_test_lib, include_directories: include_directories('.', '../../src/control'),
  dependencies: [control_dep, check_dep, cc.find_library('m')])
foreach name : ['balance', 'cronjob', 'daemonset', 'durable', 'job', 'neighbours', 'pipeline', 'placement', 'preempt', 'restart', 'rollout', 'scaling', 'statefulset']
  test('control/' + name,
    executable('test_control_' + name, 'test_' + name + '.c', dependencies: control_test_dep), suite: 'unit', timeout: 120)
endforeach
