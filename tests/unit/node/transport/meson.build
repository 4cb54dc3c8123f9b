foreach name : ['datagram', 'keys', 'message', 'tunnel', 'watch', 'token_file', 'resolve']
  test('node/transport/' + name,
    executable('test_transport_' + name, 'test_' + name + '.c', dependencies: [transport_dep, transport_private_dep, check_dep, fake_clock_dep], c_args: gnu_source,
      link_args: name == 'token_file' ? ['-Wl,--wrap=fsync'] : []),
    suite: 'unit', timeout: 120)
endforeach
foreach name : ['errors', 'names']
  test('node/transport/' + name,
    executable('test_transport_' + name, 'test_' + name + '.c', dependencies: [transport_dep, check_dep, fake_clock_dep], c_args: gnu_source),
    suite: 'integration', timeout: 60)
endforeach
