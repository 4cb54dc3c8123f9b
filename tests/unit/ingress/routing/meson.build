foreach name : ['access', 'anon_pool', 'budget', 'endpoint', 'routing', 'slots', 'upload_window']
  test('ingress/routing/' + name, executable('test_routing_' + name, 'test_' + name + '.c',
    dependencies: [routing_dep, check_dep], c_args: gnu_source), suite: 'unit')
endforeach
