disk_test_deps = [disk_dep, check_dep, lmdb_dep, dependency('threads')]
foreach name : ['disk', 'damage', 'crash', 'mapped', 'restore']
  test('node/disk/' + name,
    executable('test_disk_' + name, 'test_' + name + '.c', dependencies: disk_test_deps, c_args: gnu_source),
    suite: 'unit', timeout: 120)
endforeach
test('node/disk/full',
  executable('test_disk_full', 'test_full.c', dependencies: disk_test_deps, c_args: gnu_source),
  suite: 'integration', timeout: 60)
