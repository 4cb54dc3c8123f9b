runtime_test_inc = include_directories('../../../../src/node/runtime')
runtime_test_deps = [runtime_dep, http1_dep, pool_dep, dirtree_dep, network_dep, tcp_dep, check_dep, cgroup_dep]
runtime_test_args = gnu_source

foreach name : ['device_rules', 'disk', 'linker_cache', 'policy', 'probe_redirects', 'root_path', 'seccomp', 'seccomp_profiles', 'shim_client', 'worker']
  test('node/runtime/' + name, executable('test_runtime_' + name, 'test_' + name + '.c', c_args: runtime_test_args,
    include_directories: runtime_test_inc, dependencies: runtime_test_deps), suite: 'unit')
endforeach

runtime_dir = meson.project_source_root() / 'src/node/runtime'
test('node/runtime/memory_pressure', executable('test_runtime_memory_pressure', 'test_memory_pressure.c', runtime_codecs[0],
  runtime_dir / 'metrics/memory_pressure.c', runtime_dir / 'policy/eviction_order.c', c_args: runtime_test_args,
  include_directories: runtime_test_inc, dependencies: runtime_test_deps), suite: 'unit')

test('node/runtime/codec', executable('test_runtime_codec', 'test_codec.c', runtime_codecs[0],
  c_args: runtime_test_args + ['-DVECTORS_PATH="' + meson.current_source_dir() / 'codec_vectors.txt' + '"'],
  include_directories: runtime_test_inc, dependencies: runtime_test_deps), suite: 'unit')

# Inspects a container from the inside, so it is linked statically and without sanitizers.
reach_exe = executable('reach', 'reach.c', c_args: gnu_source, link_args: ['-static'],
  override_options: ['b_sanitize=none', 'b_coverage=false'])

runtime_rig = static_library('runtime_rig', 'rig.c', c_args: runtime_test_args,
  include_directories: runtime_test_inc, dependencies: runtime_test_deps)

# These tests need root, namespaces and cgroups. Each can also run in a virtual machine:
#   tests/vm/boot build-sanitize/tests/unit/node/runtime/test_runtime_run
reach_args = ['-DREACH_PROGRAM="' + reach_exe.full_path() + '"']
foreach name : ['attach', 'devices', 'exec', 'failures', 'freeze', 'lifecycle', 'localhost_profile', 'log_history', 'logs', 'network', 'probe_workers', 'run', 'security', 'user_namespaces', 'volumes']
  test('node/runtime/' + name, executable('test_runtime_' + name, 'test_' + name + '.c', runtime_codecs[0], link_whole: runtime_rig,
    c_args: runtime_test_args + reach_args, include_directories: runtime_test_inc, dependencies: runtime_test_deps,
    link_args: name == 'run' ? ['-Wl,--wrap=file_read_string'] : [], link_depends: reach_exe), suite: 'integration', timeout: 300)
endforeach

test('node/runtime/device_filter', executable('test_runtime_device_filter', 'test_device_filter.c', c_args: runtime_test_args,
  include_directories: runtime_test_inc, dependencies: runtime_test_deps), suite: 'integration')
