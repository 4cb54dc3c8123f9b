agent_test_inc = include_directories('../../../src/agent', '../../../src/node/runtime')
agent_test_deps = [agent_dep, model_dep, runtime_dep, image_dep, check_dep]

test('agent/accepted', executable('test_agent_accepted', 'test_accepted.c', 'generate.c', runtime_codecs[0],
  include_directories: agent_test_inc, dependencies: agent_test_deps), suite: 'property', timeout: 120)
test('agent/podspec', executable('test_agent_podspec', 'test_podspec.c',
  c_args: [gnu_source, '-DMANIFESTS="@0@"'.format(meson.current_source_dir() / '../model/manifests')],
  include_directories: agent_test_inc, dependencies: [agent_test_deps, os_dep]), suite: 'unit', timeout: 60)
test('agent/gauges', executable('test_agent_gauges', 'test_gauges.c',
  include_directories: agent_test_inc, dependencies: agent_test_deps), suite: 'unit', timeout: 60)
test('agent/ranking', executable('test_agent_ranking', 'test_ranking.c',
  include_directories: agent_test_inc, dependencies: agent_test_deps), suite: 'unit', timeout: 60)
test('agent/build_deadlines', executable('test_agent_build_deadlines', 'test_build_deadlines.c',
  include_directories: agent_test_inc, dependencies: agent_test_deps), suite: 'unit', timeout: 60)
test('agent/prefetch_plan', executable('test_agent_prefetch_plan', 'test_prefetch_plan.c',
  include_directories: agent_test_inc, dependencies: agent_test_deps), suite: 'unit', timeout: 60)
test('agent/ingress_proxy', executable('test_agent_ingress_proxy', 'test_ingress_proxy.c',
  include_directories: agent_test_inc, dependencies: [agent_test_deps, api_dep, ingress_dep, dns_dep, service_values_dep]), suite: 'unit', timeout: 60)
test('agent/compose_network_dns', executable('test_agent_compose_network_dns', 'test_compose_network_dns.c',
  include_directories: agent_test_inc, dependencies: [agent_test_deps, ingress_dep, dns_dep, service_values_dep]), suite: 'unit')
foreach name : ['audit_log', 'build_layers', 'builder_process', 'configs', 'dispatch', 'faults', 'image_load', 'labels', 'limits', 'peer_file', 'peer_nodes', 'peer_source', 'pod_status', 'predecessor', 'spool', 'state_repair', 'volume_findings', 'volume_send', 'walkers']
  test('agent/' + name, executable('test_agent_' + name, 'test_' + name + '.c', c_args: gnu_source,
    link_args: {'dispatch': ['-Wl,--wrap=api_flush,--wrap=api_deadline'],
      'audit_log': ['-Wl,--wrap=api_start_audit,--wrap=agent_failure'],
      'builder_process': ['-Wl,--wrap=jobs_call,--wrap=agent_problem,--wrap=cache_mounts_return'],
      'configs': ['-Wl,--wrap=quarantine_enter_pod,--wrap=core_leave,--wrap=agent_due,--wrap=core_get',
        '-Wl,--wrap=core_is_quarantined,--wrap=core_awaits_lost_objects'],
      'faults': ['-Wl,--wrap=agent_problem,--wrap=pods_cut_off,--wrap=state_error,--wrap=runtime_shim_progress',
        '-Wl,--wrap=pool_progress,--wrap=pool_submit,--wrap=unlinkat'],
      'labels': ['-Wl,--wrap=state_put_meta,--wrap=core_member'],
      'peer_file': ['-Wl,--wrap=core_next_member,--wrap=core_has_synchronized'],
      'peer_nodes': ['-Wl,--wrap=core_self,--wrap=core_member_record,--wrap=core_link'],
      'peer_source': ['-Wl,--wrap=jobs_call,--wrap=ranking_add_members,--wrap=bridge_open,--wrap=image_store_list_users'],
      'predecessor': ['-Wl,--wrap=agent_problem_about,--wrap=jobs_call,--wrap=core_next_member,--wrap=peer_get,--wrap=http_read_all',
        '-Wl,--wrap=core_member_is_listed,--wrap=core_member_details',
        '-Wl,--wrap=core_get,--wrap=pvc_find,--wrap=volume_receipt_read,--wrap=pvc_data,--wrap=pvc_is_inherited',
        '-Wl,--wrap=pvc_sizing,--wrap=jobs_start',
        '-Wl,--wrap=volume_each,--wrap=volume_find,--wrap=volume_facts_assess,--wrap=replica_each'],
      'volume_send': ['-Wl,--wrap=core_get,--wrap=runtime_uses_path,--wrap=volume_find'],
      'image_load': ['-Wl,--wrap=image_load_begin,--wrap=image_load_finish,--wrap=image_load_abort']}.get(name, []),
    include_directories: agent_test_inc,
    dependencies: [agent_test_deps, api_dep, builder_dep, device_dep, dirtree_dep, disk_dep, dockerfile_dep, http_dep, transport_dep, network_dep, repository_dep, seal_dep, tar_dep, volume_dep,
      name == 'configs' ? fake_clock_dep : []]),
    suite: 'unit', timeout: 120)
endforeach
test('agent/image_scope', executable('test_agent_image_scope', 'test_image_scope.c', c_args: gnu_source,
  include_directories: agent_test_inc, dependencies: [agent_test_deps, dirtree_dep]), suite: 'unit', timeout: 60)
test('agent/compose_settings', executable('test_agent_compose_settings', 'test_compose_settings.c',
  include_directories: [agent_test_inc, include_directories('../../../src/node/image')], dependencies: agent_test_deps),
  suite: 'unit', timeout: 60)
test('agent/crashes', executable('test_agent_crashes', 'test_crashes.c',
  include_directories: agent_test_inc, dependencies: agent_test_deps, c_args: gnu_source), suite: 'unit', timeout: 60)
test('agent/snapshot_store', executable('test_agent_snapshot_store', 'test_snapshot_store.c', c_args: gnu_source,
  include_directories: agent_test_inc, dependencies: [agent_test_deps, os_dep, volume_dep]), suite: 'unit', timeout: 400)
test('agent/host_settings', executable('test_agent_host_settings', 'test_host_settings.c', c_args: gnu_source,
  include_directories: agent_test_inc, dependencies: agent_test_deps), suite: 'unit', timeout: 60)
