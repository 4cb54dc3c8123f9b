test('base/os/file', executable('test_os_file', 'test_file.c', dependencies: [os_dep, check_dep], c_args: gnu_source),
  suite: 'unit')
test('base/os/sockaddr', executable('test_os_sockaddr', 'test_sockaddr.c', dependencies: [os_dep, check_dep], c_args: gnu_source,
  link_args: ['-Wl,--wrap=socket']), suite: 'unit')
foreach system : ['linux', 'posix']
  test('base/os/platform_' + system, executable('test_os_platform_' + system, 'test_platform.c',
    files('../../../../src/base/os/platform_' + system + '.c'), dependencies: [os_dep, check_dep], c_args: gnu_source), suite: 'unit')
endforeach
test('base/os/space', executable('test_os_space', 'test_space.c', dependencies: [os_dep, check_dep], c_args: gnu_source,
  link_args: ['-Wl,--wrap=statvfs,--wrap=statvfs64']), suite: 'unit')
