test('format/dns/resolve', executable('test_dns_resolve', 'test_resolve.c', dependencies: [dns_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
test('format/dns/config', executable('test_dns_config', 'test_config.c', dependencies: [dns_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
test('format/dns/update', executable('test_dns_update', 'test_update.c', dependencies: [dns_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
