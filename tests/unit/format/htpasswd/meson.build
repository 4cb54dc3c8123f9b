test('format/htpasswd', executable('test_htpasswd', 'test_htpasswd.c', dependencies: [htpasswd_dep, check_dep],
  c_args: gnu_source), suite: 'unit')
