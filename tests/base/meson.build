foreach name : ['cidr', 'intern', 'podrules', 'ranges', 'utf8']
  test('base/' + name, executable('test_base_' + name, 'test_' + name + '.c', dependencies: [base_dep, check_dep]),
    suite: 'unit', timeout: 60)
endforeach
