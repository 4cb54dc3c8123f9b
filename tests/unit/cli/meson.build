cli_test_lib = static_library('cli_test', 'fake.c', dependencies: [cli_dep, http1_dep, check_dep, fake_clock_dep], c_args: gnu_source)
foreach name : ['apply_delete', 'arguments', 'build_selection', 'client', 'contexts', 'copy', 'create_edit', 'get', 'gitignore', 'inspect', 'jsonpath', 'keys', 'kubeconfig', 'lease', 'login', 'names', 'offsite', 'patch', 'pod_state', 'project', 'restore', 'result_merge', 'run', 'values', 'volume', 'watch']
  test('cli/' + name,
    executable('test_cli_' + name, 'test_' + name + '.c', link_with: cli_test_lib,
      dependencies: [cli_dep, compose_dep, dockerfile_dep, http1_dep, os_dep, tar_dep, check_dep], c_args: gnu_source),
    suite: 'unit', timeout: 60)
endforeach
if client_only # The hints come from the API server.
  subdir_done()
endif
test('cli/hints',
  executable('test_cli_hints', 'test_hints.c',
    dependencies: [cli_dep, api_dep, os_dep, check_dep], c_args: gnu_source),
  suite: 'unit', timeout: 60)
cli_cluster_lib = static_library('cli_cluster', 'cluster.c', 'cluster_shell.c',
  dependencies: [cli_dep, api_test_dep], c_args: gnu_source)
more_wraps = {'rollback': ['-Wl,--wrap=core_new'],
  'sharing': ['-Wl,--wrap=images_get_config,--wrap=volume_read_index']}
foreach name : ['api_keys', 'objects', 'placement', 'project', 'reads', 'revocations', 'rollback', 'sharing', 'watches']
  test('cli/cluster_' + name,
    executable('test_cli_cluster_' + name, 'test_cluster_' + name + '.c', link_with: [cli_cluster_lib, cli_test_lib],
      link_args: ['-Wl,--wrap=client_sleep,--wrap=client_now_ms'] + more_wraps.get(name, []),
      dependencies: [cli_dep, api_test_dep, http1_dep, os_dep],
      c_args: gnu_source + ['-DBAD_MANIFESTS="' + meson.current_source_dir() / 'bad_manifests' + '"']),
    suite: 'unit', timeout: 300)
endforeach
