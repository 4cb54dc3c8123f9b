loop_test_inc = include_directories('../../src/loop', '../../src/runtime')
loop_test_deps = [loop_dep, spec_dep, runtime_dep, image_dep, check_dep]

test('loop/accepted', executable('test_loop_accepted', 'test_accepted.c', 'generate.c',
  include_directories: loop_test_inc, dependencies: loop_test_deps), suite: 'property', timeout: 120)
test('loop/ranking', executable('test_loop_ranking', 'test_ranking.c',
  include_directories: loop_test_inc, dependencies: loop_test_deps), suite: 'unit', timeout: 60)
test('loop/edge', executable('test_loop_edge', 'test_edge.c',
  include_directories: loop_test_inc, dependencies: [loop_test_deps, api_dep, edge_dep, dns_dep, service_values_dep]), suite: 'unit', timeout: 60)
foreach name : ['limits', 'walkers']
  test('loop/' + name, executable('test_loop_' + name, 'test_' + name + '.c', c_args: gnu_source,
    include_directories: [loop_test_inc, include_directories('../../src/build')],
    dependencies: [loop_test_deps, api_dep, build_dep, dirtree_dep, disk_dep, dockerfile_dep, net_dep, podnet_dep, seal_dep, tarball_dep]),
    suite: 'unit', timeout: 120)
endforeach
test('loop/imagescope', executable('test_loop_imagescope', 'test_imagescope.c', c_args: gnu_source,
  include_directories: loop_test_inc, dependencies: [loop_test_deps, dirtree_dep]), suite: 'unit', timeout: 60)
test('loop/crashes', executable('test_loop_crashes', 'test_crashes.c',
  include_directories: loop_test_inc, dependencies: loop_test_deps, c_args: gnu_source), suite: 'unit', timeout: 60)
