registry_test_deps = [registry_dep, check_dep]
foreach name : ['challenge', 'registry']
  test('node/registry/' + name,
    executable('test_registry_' + name, 'test_' + name + '.c', dependencies: registry_test_deps, c_args: gnu_source,
      link_args: name == 'registry' ? ['-Wl,--wrap=image_store_has,--wrap=image_store_blob'] : []),
    suite: 'unit', timeout: 60)
endforeach
