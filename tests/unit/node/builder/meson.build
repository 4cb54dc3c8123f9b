test('node/builder/sandbox',
  executable('test_build_sandbox', 'test_sandbox.c', dependencies: [builder_dep, dirtree_dep, os_dep, runtime_dep, check_dep],
    c_args: gnu_source),
  suite: 'integration', timeout: 60)
