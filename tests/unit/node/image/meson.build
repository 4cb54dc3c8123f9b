image_test_deps = [image_dep, image_private_dep, dirtree_dep, crypto_dep, check_dep]
image_fixture = static_library('image_fixture', 'image_fixture.c', dependencies: image_test_deps, c_args: gnu_source)
# Each row is: name, suite. Tests that mount file systems, trace processes or run other tools are integration tests.
foreach row : [['reference', 'unit'], ['decompress', 'unit'], ['layer', 'unit'], ['load', 'unit'], ['pack', 'unit'], ['pull', 'unit'], ['hostile', 'unit'],
               ['planted', 'unit'], ['store', 'unit'], ['tree', 'unit'], ['user', 'unit'], ['crash', 'integration'], ['full', 'integration'],
               ['overlay', 'integration'], ['tools', 'integration']]
  test('node/image/' + row[0],
    executable('test_image_' + row[0], 'test_' + row[0] + '.c', link_with: image_fixture, c_args: gnu_source,
      dependencies: image_test_deps + {'crash': [worker_threads_dep], 'pull': [fake_clock_dep]}.get(row[0], []),
      link_args: {'pull': ['-Wl,--wrap=syncfs,--wrap=fd_read_full'], 'planted': ['-Wl,--wrap=worker_start'],
        'store': ['-Wl,--wrap=worker_start,--wrap=dirtree_remove']}.get(row[0], [])),
    suite: row[1], timeout: 180)
endforeach
