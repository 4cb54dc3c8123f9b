foreach name : ['allocator', 'eligibility', 'gpus', 'preemption', 'preference_list', 'queue', 'shared_gpus', 'source_queue', 'topology']
  test('core/placement/' + name,
    executable('test_placement_' + name, 'test_' + name + '.c', dependencies: [placement_dep, check_dep, cc.find_library('m')]),
    suite: name == 'eligibility' ? 'unit' : 'property', timeout: 120)
endforeach
