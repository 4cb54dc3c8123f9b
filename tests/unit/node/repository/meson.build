repository_test_lib = static_library('repository_test', 'faulty_storage.c', 'fixture.c',
  dependencies: [repository_private_dep, check_dep], c_args: gnu_source)
foreach name : ['backup', 'faults', 'json_scan', 's3']
  test('node/repository/' + name,
    executable('test_repository_' + name, 'test_' + name + '.c', link_with: repository_test_lib,
      dependencies: [repository_private_dep, check_dep, fake_clock_dep, dependency('threads')], c_args: gnu_source),
    suite: 'unit', timeout: 300)
endforeach
repository_tool = executable('repository_tool', 'tool.c', dependencies: [repository_dep, dirtree_dep, os_dep], c_args: gnu_source,
  build_by_default: false)
