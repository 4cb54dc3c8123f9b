api_test_lib = static_library('api_test', files('client.c', 'fake_https.c', 'rig.c', 'watcher.c'), include_directories: include_directories('.'),
  dependencies: [api_dep, effect_dep, jansson_dep, check_dep], c_args: gnu_source)
api_test_dep = declare_dependency(link_with: api_test_lib, include_directories: include_directories('.'),
  dependencies: [api_dep, effect_dep, jwt_dep, jansson_dep, check_dep, cc.find_library('m')])
foreach name : ['admission_bypass', 'aggregation', 'alerts', 'conversion', 'custom', 'delegation', 'delete', 'disruption_budgets', 'early_pods', 'http', 'implicit', 'implied', 'introspection', 'jobs', 'keys', 'kinds', 'kubernetes', 'leases', 'media_types', 'nodes', 'objects', 'pipelines', 'pod_phases', 'pod_writes', 'pods', 'policies', 'problems', 'quarantine', 'quotas', 'rbac', 'resize', 'secrets', 'sessions', 'set_aside', 'second_writer_warning']
  test('api/' + name,
    executable('test_api_' + name, 'test_' + name + '.c', dependencies: api_test_dep, c_args: gnu_source), suite: 'unit', timeout: 120)
endforeach
foreach name, suite : {'list': 'unit', 'list_text': 'unit', 'watch': 'unit', 'watch_property': 'property'}
  test('api/' + name,
    executable('test_api_' + name, 'test_' + name + '.c', dependencies: api_test_dep,
      c_args: gnu_source), suite: suite, timeout: 120)
endforeach
foreach name : ['calls', 'coordination', 'computed_status', 'credentials', 'escalation', 'events', 'floating', 'lease_writes', 'log_history', 'matrix', 'namespaces', 'pod_admission', 'proxy', 'relay', 'requests', 'scaling', 'status', 'storage_classes', 'streams', 'validation', 'volumes', 'write_stages']
  test('api/' + name,
    executable('test_api_' + name, 'test_' + name + '.c', dependencies: api_test_dep,
      link_args: name in ['escalation', 'pod_admission'] ? ['-Wl,--wrap=hash64'] : [],
      c_args: gnu_source), suite: 'unit', timeout: 120)
endforeach
foreach name : ['creators', 'failures', 'history', 'references', 'trust']
  test('api/' + name,
    executable('test_api_' + name, 'test_' + name + '.c', dependencies: api_test_dep, c_args: gnu_source), suite: 'unit', timeout: 120)
endforeach
test('api/openapi',
  executable('test_api_openapi', 'test_openapi.c', dependencies: api_test_dep, link_args: '-Wl,--wrap=model_definition_schema',
    c_args: gnu_source), suite: 'unit', timeout: 120)
test('api/queue',
  executable('test_api_queue', 'test_queue.c', dependencies: api_test_dep, link_args: '-Wl,--wrap=core_awaits_turn',
    c_args: gnu_source), suite: 'unit', timeout: 120)
test('api/audit',
  executable('test_api_audit', 'test_audit.c', dependencies: api_test_dep,
    c_args: gnu_source + ['-DAUDIT_PAGE="' + meson.project_source_root() / 'docs' / 'how-to' / 'audit.md' + '"']),
  suite: 'unit', timeout: 120)
test('api/event_pacing',
  executable('test_api_event_pacing', 'test_event_pacing.c', dependencies: api_test_dep,
    link_args: '-Wl,--wrap=core_next_member,--wrap=core_self,--wrap=exchange_run',
    c_args: gnu_source), suite: 'unit', timeout: 120)
foreach name : ['memory', 'shares', 'tenants']
  test('api/' + name,
    executable('test_api_' + name, 'test_' + name + '.c', dependencies: api_test_dep,
      c_args: gnu_source + ['-DSAMPLES="' + meson.project_source_root() / 'tests' / 'cluster' / 'kinds' + '"']),
    suite: 'unit', timeout: 120)
endforeach
test('api/webhooks',
  executable('test_api_webhooks', 'test_webhooks.c', dependencies: api_test_dep,
    c_args: gnu_source + ['-DSAMPLES="' + meson.project_source_root() / 'tests' / 'cluster' / 'kinds' + '"']),
  suite: 'unit', timeout: 120)
test('api/oidc',
  executable('test_api_oidc', 'test_oidc.c', dependencies: [api_test_dep, jwt_dep], c_args: gnu_source), suite: 'unit', timeout: 120)
test('api/auth_url',
  executable('test_api_auth_url', 'test_auth_url.c', dependencies: api_test_dep, c_args: gnu_source), suite: 'unit', timeout: 120)
test('api/cost',
  executable('test_api_cost', 'test_cost.c', dependencies: api_test_dep, c_args: gnu_source,
    link_args: '-Wl,--wrap=wire_peek_map,--wrap=wire_assignment_decode,--wrap=store_next_object,--wrap=store_node_status'),
  suite: 'unit', timeout: 120)
test('api/state_growth',
  executable('test_api_state_growth', 'test_state_growth.c', dependencies: [api_test_dep, disk_dep], c_args: gnu_source),
  suite: 'unit', timeout: 300)
