test('format/http1', executable('test_http1', 'test_http1.c', dependencies: [http1_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
test('format/http1/proxy_protocol', executable('test_proxy_protocol', 'test_proxy_protocol.c', dependencies: [http1_dep, check_dep],
  c_args: gnu_source), suite: 'unit')
foreach name : ['health_check_requests', 'request', 'response', 'url']
  test('format/http1/' + name, executable('test_http1_' + name, 'test_' + name + '.c', dependencies: [http1_dep, check_dep],
    c_args: gnu_source), suite: 'unit', timeout: 60)
endforeach
