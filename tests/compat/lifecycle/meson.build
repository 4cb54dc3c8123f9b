lifecycle_host = executable('lifecycle-host', 'host.c', link_with: cli_cluster_lib,
  dependencies: api_test_dep, c_args: gnu_source)
test('lifecycle/replay', find_program('python3'), suite: 'golden', timeout: 600,
  args: [files('main.py'), '--host', lifecycle_host, '--seeds', '60', 'replay'])
test('lifecycle/judge', find_program('python3'), args: [run_unittest, files('test_judge.py')], suite: 'unit', timeout: 60)
