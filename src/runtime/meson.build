runtime_inc = include_directories('include')

# The pause process: no libc, no sanitizer, a few hundred bytes; embedded as an array.
pause_exe = executable('pause', 'child/pause.c',
  c_args: (get_option('fuzz') ? ['-fno-sanitize=fuzzer-no-link'] : []) + ['-Os', '-ffreestanding', '-fno-stack-protector', '-fno-asynchronous-unwind-tables', '-fno-pic'],
  link_args: ['-nostdlib', '-static', '-no-pie', '-s', '-Wl,--build-id=none', '-Wl,-z,norelro', '-Wl,-z,noexecstack',
              '-Wl,-z,noseparate-code'],
  override_options: ['b_sanitize=none', 'b_coverage=false', 'b_pie=false', 'b_lto=false'],
  pie: false)
pause_image = custom_target('pause_image.h', input: pause_exe, output: 'pause_image.h',
  command: [import('python').find_installation(), files('child/embed.py'), '@INPUT@', '@OUTPUT@', 'pause_image'])

runtime_lib = static_library('runtime',
  files('child/binds.c', 'child/child.c', 'child/copy.c', 'child/dev.c', 'child/enter.c', 'child/identity.c', 'child/images.c', 'child/kernel_fs.c', 'child/layers.c', 'child/mask.c', 'child/nfs.c',
        'child/pod.c', 'child/program.c', 'child/root.c', 'child/rootfs.c', 'child/sharing.c', 'child/step.c', 'child/streams.c', 'child/tree.c', 'child/users.c',
        'cgroup/container.c', 'cgroup/destroy.c', 'cgroup/device_filter.c', 'cgroup/device_rules.c', 'cgroup/discover.c', 'cgroup/groups.c', 'cgroup/kill.c', 'cgroup/limits.c',
        'common/codec.c', 'common/fs.c', 'common/unix_socket.c',
        'keeper/attach.c', 'keeper/edge.c', 'keeper/flood.c', 'keeper/held.c', 'keeper/limit.c', 'keeper/logger.c', 'keeper/loop.c', 'keeper/serve.c', 'keeper/spawn.c', 'keeper/start.c',
        'launch/launch.c',
        'pod/device_codec.c', 'pod/ended.c', 'pod/nfs_codec.c', 'pod/pod_codec.c', 'pod/pod_validate.c', 'pod/record.c', 'pod/shelf.c',
        'policy/backoff.c', 'policy/caps.c', 'policy/decide.c', 'policy/evict.c', 'policy/grpc_health.c', 'policy/hour.c', 'policy/id_ranges.c', 'policy/log_lines.c', 'policy/meter.c', 'policy/passwd.c',
        'policy/probe_count.c', 'policy/resolver.c',
        'seccomp/calls.c', 'seccomp/own.c', 'seccomp/profile.c', 'seccomp/program.c',
        'supervise/action.c', 'supervise/adopt.c', 'supervise/calls.c', 'supervise/client.c',
        'supervise/container_life.c', 'supervise/deadline.c', 'supervise/dial.c', 'supervise/edge.c', 'supervise/ephemeral.c', 'supervise/eviction.c', 'supervise/exec.c', 'supervise/filter.c', 'supervise/finish.c', 'supervise/fs_group.c',
        'supervise/keeper_start.c', 'supervise/launch_build.c', 'supervise/link.c', 'supervise/log_files.c', 'supervise/netns.c', 'supervise/nfs.c',
        'supervise/log_reader.c', 'supervise/pod_life.c', 'supervise/pods.c', 'supervise/prepare.c',
        'supervise/probes.c', 'supervise/runtime.c', 'supervise/seccomp_cache.c', 'supervise/session.c', 'supervise/socket.c',
        'supervise/status.c', 'supervise/stop.c', 'supervise/trash.c', 'supervise/usage.c', 'supervise/users.c', 'supervise/volumes.c', 'supervise/worker.c') + [pause_image],
  c_args: gnu_source,
  include_directories: runtime_inc,
  dependencies: [base_dep, dirtree_dep, tarball_dep, proxy_dep, tls_dep, uv_dep, msgpack_dep, cgroup_dep, seccomp_dep, cap_dep, jansson_dep])
runtime_dep = declare_dependency(link_with: runtime_lib, include_directories: runtime_inc,
  dependencies: [base_dep, uv_dep, msgpack_dep, cgroup_dep, seccomp_dep, cap_dep, jansson_dep])
# The internal headers, for the fuzz harness.
runtime_private_dep = declare_dependency(include_directories: '.')
