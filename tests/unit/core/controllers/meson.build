controllers_test_lib = static_library('controllers_test', files('peers.c', 'voters.c', 'world.c'), include_directories: include_directories('.', '../../../../src/core/controllers'),
  dependencies: [controllers_dep, check_dep], c_args: core_args)
controllers_test_dep = declare_dependency(include_directories: include_directories('.', '../../../../src/core/controllers'),
  link_with: [controllers_test_lib, step_features_lib], dependencies: [controllers_dep, check_dep, cc.find_library('m')])
foreach name : ['affinity', 'autoscaling', 'cronjob', 'daemonset', 'demand', 'disk_wait', 'gang', 'gpu_groups', 'job', 'pipeline', 'placement', 'preemption', 'rebalance', 'replica_node_choice', 'replica_refresh', 'restart', 'rollout', 'start_conditions', 'statefulset', 'vacancy_state', 'yielding']
  test('core/controllers/' + name,
    executable('test_controllers_' + name, 'test_' + name + '.c', dependencies: controllers_test_dep), suite: 'unit', timeout: 120)
endforeach
