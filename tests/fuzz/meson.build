# Each harness has a test that replays its corpus. With clang and -Dfuzz=true, it also has a libFuzzer binary, fuzz_<name>,
# which the script `run` builds and starts.
objects_link_args = []
foreach function : ['pvc_read', 'configs_write', 'api_port_authority', 'image_store_find', 'image_store_has', 'image_store_has_layers',
                    'image_store_pin', 'remote_servers_find', 'nft_commit', 'podnet_each_listener', 'runtime_choose_users',
                    'podnet_add_service_route', 'podnet_remove_service_route', 'podnet_write_service_routes',
                    'hold_queue_open', 'agent_problem', 'agent_problem_about', 'agent_failure',
                    'pool_submit', 'uv_timer_start']
  objects_link_args += '-Wl,--wrap=' + function # objects_node.c defines the replacements.
endforeach
objects_dep = declare_dependency(sources: files('objects_mutate.c', 'objects_node.c', 'objects_values.c'),
  link_args: objects_link_args,
  dependencies: [api_test_dep, agent_dep, transport_dep, disk_dep, runtime_dep, image_dep, registry_dep, network_dep, device_dep, ingress_dep,
                 dns_dep, http1_dep, routing_dep, service_values_dep, nl_dep])
# Each row is: name, dependencies.
fuzz_harnesses = [
  ['wire', [wire_dep]],
  ['manifest', [model_dep]],
  ['cel', [model_dep]],
  ['datagram', [seal_dep]],
  ['stream', [seal_dep]],
  ['membership', [membership_dep, effect_dep]],
  ['image', [image_dep, image_private_dep, dirtree_dep, worker_threads_dep]],
  ['registry', [registry_dep]],
  ['core', [step_dep]],
  ['store', [store_dep]],
  ['api', [api_test_dep]],
  ['objects', [objects_dep]],
  ['dns', [dns_dep]],
  ['protobuf', [model_dep]],
  ['token', [api_dep, jansson_dep]],
  ['oidc', [api_dep, jwt_dep, jansson_dep]],
  ['proxy', [ingress_dep, http1_dep, htpasswd_dep]],
  ['http1', [http1_dep, routing_dep, api_dep]],
  ['proxy_protocol', [http1_dep]],
  ['openai', [routing_dep, jansson_dep]],
  ['path_probe', [network_dep]],
  ['dockerfile', [dockerfile_dep]],
  ['tar', [tar_dep]],
  ['delta', [dirtree_dep]],
  ['channels', [websocket_dep, spdy_dep]],
  ['repository', [repository_private_dep]],
  ['grpc', [grpc_dep, device_dep, csi_dep]],
  ['gauges', [agent_dep, model_dep]],
  ['seccomp_profile', [runtime_dep, runtime_private_dep]],
]
replay_main = static_library('replay_main', 'replay_main.c', c_args: gnu_source)
replay_script = find_program('replay')
foreach harness : fuzz_harnesses
  name = harness[0]
  replay = executable('replay_' + name, name + '.c', link_whole: replay_main, dependencies: [harness[1], quick_build_dep],
    c_args: gnu_source)
  test('fuzz/' + name, replay, args: [meson.current_source_dir() / 'corpus' / name], suite: 'fuzz', timeout: 120,
    env: ['FUZZ_WHOLE_CORPUS=1'])
  test('fuzz/minimized/' + name, replay_script, args: [replay, name], suite: 'minimized', timeout: 300)
  if get_option('fuzz')
    executable('fuzz_' + name, name + '.c', dependencies: harness[1], c_args: gnu_source, link_args: ['-fsanitize=fuzzer'])
  endif
endforeach
