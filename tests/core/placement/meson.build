foreach name : ['chain', 'eligible', 'ledger', 'topology', 'victims']
  test('core/placement/' + name,
    executable('test_placement_' + name, 'test_' + name + '.c', dependencies: [placement_dep, check_dep, cc.find_library('m')]),
    suite: name == 'eligible' ? 'unit' : 'property', timeout: 120)
endforeach
