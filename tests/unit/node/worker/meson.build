test('node/worker/worker',
  executable('test_worker', 'test_worker.c', dependencies: [worker_dep, dirtree_dep, check_dep], c_args: gnu_source),
  suite: 'unit', timeout: 60)
