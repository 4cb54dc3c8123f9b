foreach name : ['files', 'filesystem', 'receipt', 'replica', 'orphan_detection', 'volume']
  test('node/volume/' + name, executable('test_volume_' + name, 'test_' + name + '.c', dependencies: [volume_dep, dirtree_dep, os_dep, tar_dep, model_dep, jansson_dep, check_dep],
    c_args: gnu_source), suite: 'unit', timeout: 60)
endforeach
