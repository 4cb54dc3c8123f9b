store_test_lib = static_library('store_test', files('lib.c'),
  include_directories: [include_directories('.'), include_directories('../../../../src/core/store')],
  dependencies: [store_dep, check_dep], c_args: core_args)
store_test_dep = declare_dependency(link_with: store_test_lib, dependencies: [store_dep, check_dep],
  include_directories: [include_directories('.'), include_directories('../../../../src/core/store')])

foreach name : ['archive', 'assignments', 'collisions', 'hints', 'hlc', 'index', 'loops', 'objects', 'records', 'write']
  test('core/store/' + name, executable('test_store_' + name, 'test_' + name + '.c', dependencies: store_test_dep),
    suite: 'unit', timeout: 60)
endforeach
foreach name : ['expiry', 'leaves', 'merge', 'precedence', 'sync']
  test('core/store/' + name, executable('test_store_' + name, 'test_' + name + '.c', dependencies: store_test_dep),
    suite: 'property', timeout: 180)
endforeach
test('core/store/memory', executable('test_store_memory', 'test_memory.c', dependencies: store_test_dep, c_args: gnu_source),
  suite: 'unit', timeout: 180)
test('core/store/vectors', executable('test_store_vectors', 'test_vectors.c', dependencies: store_test_dep,
    c_args: '-DVECTORS_PATH="' + meson.project_source_root() / 'proto/state.vectors' + '"'),
  suite: 'golden')
