foreach name : ['chain', 'eligible', 'ledger', 'topology', 'victims']
  test('place/' + name,
    executable('test_place_' + name, 'test_' + name + '.c', dependencies: [place_dep, check_dep, cc.find_library('m')]),
    suite: name == 'eligible' ? 'unit' : 'property', timeout: 120)
endforeach
