foreach name : ['address_lists_and_basic_auth', 'unauthenticated_clients', 'connection_and_memory_budget', 'model_endpoint', 'routing', 'concurrency_queue', 'upload_window']
  test('ingress/routing/' + name, executable('test_routing_' + name, 'test_' + name + '.c',
    dependencies: [routing_dep, check_dep], c_args: gnu_source), suite: 'unit')
endforeach
