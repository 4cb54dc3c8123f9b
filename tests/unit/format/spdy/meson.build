test('format/spdy', executable('test_spdy', 'test_spdy.c', dependencies: [spdy_dep, check_dep], c_args: gnu_source), suite: 'unit')
