test('node/http/proxy',
  executable('test_http_proxy', 'test_proxy.c', dependencies: [http_dep, check_dep], c_args: gnu_source),
  suite: 'unit', timeout: 60)
test('node/http/tls',
  executable('test_http_tls', 'test_tls.c', dependencies: [http_dep, check_dep], c_args: gnu_source),
  suite: 'integration', timeout: 60)
