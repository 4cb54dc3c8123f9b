register_test_lib = static_library('register_test', 'group.c', dependencies: [register_dep, check_dep])
register_test_dep = declare_dependency(link_with: register_test_lib, dependencies: [register_dep, check_dep],
  include_directories: include_directories('.'))
foreach name : ['collector', 'extensions', 'register', 'roster']
  test('core/register/' + name, executable('test_register_' + name, 'test_' + name + '.c', dependencies: register_test_dep),
    suite: 'unit', timeout: 180)
endforeach
