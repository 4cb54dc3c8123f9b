# The shoal executable. Everything except main() is in a library, so that tests/unit/cmd can link it.
cmd_inc = include_directories('.')
cmd_args = gnu_source + ['-DSHOAL_VERSION="@0@"'.format(meson.project_version())]
commit = vcs_tag(input: 'commit.c.in', output: 'commit.c', fallback: 'unknown',
  command: [find_program('commit.sh').full_path(), meson.project_source_root()])
client_sources = files('login_https.c', 'push.c', 'transport.c', 'transport_https.c', 'transport_unix.c')
inventory = files('third_party_packages.c')
inventory_args = []
if static_exe
  changelogs = meson.get_external_property('changelogs', '')
  inventory_args = ['-DSHOAL_STATIC']
  inventory += custom_target('build_inventory.c', output: 'build_inventory.c', depfile: 'build_inventory.d',
    command: [find_program('../../scripts/generate/inventory'), '@OUTPUT@', '@DEPFILE@',
              '--version', meson.project_version(), '--sysroot', meson.get_external_property('sys_root', '/'),
              '--ca-bundle', get_option('ca_bundle'), changelogs == '' ? [] : ['--changelogs', changelogs],
              client_only ? [] : ['--npm', files('../dashboard/package.json')], '--', cc.cmd_array()])
endif
if client_only
  shoal_exe = executable('shoal', 'client.c', client_sources, commit, inventory, c_args: cmd_args + inventory_args, install: true,
    dependencies: [cli_dep, registry_dep, archive_dep, sodium_dep], link_args: get_option('strip') ? ['-s'] : [])
  subdir_done()
endif

cmd_deps = [base_dep, os_dep, seal_dep, dns_dep, dirtree_dep, transport_dep, runtime_dep, ingress_dep, network_dep, device_dep, builder_dep, registry_dep, agent_dep, cli_dep, uv_dep]
cmd_lib = static_library('cmd', files(
    'agent.c',
    'capabilities.c',
    'doctor.c',
    'doctor_gpu.c',
    'firewall_firewalld.c',
    'firewall_ufw.c',
    'firewalls.c',
    'install.c',
    'installation.c',
    'local/cluster.c',
    'local/commands.c',
    'local/datagram_relay.c',
    'local/forwarder.c',
    'local/localhost_registries.c',
    'local/node.c',
    'local/process.c',
    'local/published_ports.c',
    'local/settings.c',
    'local/user.c',
    'local_agent.c',
    'shutdown.c',
    'token.c',
    'uninstall.c',
  ), client_sources, commit,
  include_directories: cmd_inc, dependencies: cmd_deps, c_args: cmd_args)
cmd_dep = declare_dependency(link_with: cmd_lib, include_directories: cmd_inc, dependencies: cmd_deps)

# tests/unit/cmd/test_sbom.py checks the inventory against the link map.
static_args = ['-static-pie', '-Wl,-Map=' + meson.current_build_dir() / 'shoal.map']
# Packed relocations make the file 1 MB smaller. A static program applies them itself, which needs glibc 2.36.
if cc.has_header_symbol('elf.h', 'DT_RELR')
  static_args += cc.get_supported_link_arguments('-Wl,-z,pack-relative-relocs')
endif
shoal_deps = [cmd_dep, archive_dep, cares_dep, crypto_dep, lmdb_dep, nghttp2_dep, nl_dep, sodium_dep, xcrypt_dep, yaml_dep,
                 zlib_dep, zstd_dep, lzma_dep, bzip2_dep]
shoal_exe = executable('shoal', files('build_info.c', 'main.c'), inventory, dependencies: shoal_deps,
  c_args: cmd_args + inventory_args + [
                      '-DSHOAL_LIBCAP_VERSION="@0@"'.format(cap_dep.version()),
                      '-DSHOAL_LIBCGROUP_VERSION="@0@"'.format(cgroup_dep.version())],
  link_args: (static_exe ? static_args : []) + (get_option('strip') ? ['-s'] : []), install: true)
