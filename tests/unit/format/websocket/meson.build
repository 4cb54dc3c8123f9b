test('format/websocket', executable('test_websocket', 'test_websocket.c', dependencies: [websocket_dep, check_dep],
  c_args: gnu_source), suite: 'unit')
