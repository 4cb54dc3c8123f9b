foreach name : ['expand', 'ignore', 'mode', 'parse']
  test('format/dockerfile/' + name, executable('test_dockerfile_' + name, 'test_' + name + '.c', dependencies: [dockerfile_dep, check_dep],
    c_args: gnu_source), suite: 'unit', timeout: 60)
endforeach
