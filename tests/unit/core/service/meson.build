foreach name : ['incremental', 'ingresses', 'policies', 'services']
  test('core/service/' + name, executable('test_service_' + name, 'test_' + name + '.c',
      dependencies: [store_test_dep, service_dep]), suite: 'unit', timeout: 60)
endforeach
