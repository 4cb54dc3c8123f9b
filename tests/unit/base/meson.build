foreach name : ['backoff', 'bisect', 'cause', 'cidr', 'intern', 'memory', 'percent', 'pod_rules', 'ranges', 'secure_hash', 'state_table', 'text', 'utf8']
  test('base/' + name, executable('test_base_' + name, 'test_' + name + '.c', dependencies: [base_dep, check_dep]),
    suite: 'unit', timeout: 60)
endforeach
foreach name : ['limit', 'share']
  test('base/' + name, executable('test_base_' + name, 'test_' + name + '.c', dependencies: [base_dep, check_dep]),
    args: files('../../../docs/reference/limits.md'), suite: 'unit', timeout: 60)
endforeach
test('base/json_foreach', executable('test_base_json_foreach', 'test_json_foreach.c',
  dependencies: [base_dep, jansson_dep, check_dep]), suite: 'unit', timeout: 60)
