project('shoal', 'c',
  version: '0.5.0',
  license: 'MIT',
  meson_version: '>=1.0.0',
  # c2x is C23. The Meson of Debian 12 knows only that name.
  default_options: ['c_std=c2x', 'warning_level=2', 'buildtype=debugoptimized', 'b_ndebug=false'])

cc = meson.get_compiler('c')
fs = import('fs')
static_exe = get_option('static_exe')
client_only = get_option('client_only') # See docs/adr/0231-portable-client.md.
is_linux = host_machine.system() == 'linux'
assert(is_linux or client_only, 'The agent runs only on Linux: pass -Dclient_only=true')

# The cross compilers for ARM64 and macOS are a few releases behind. See docs/development/dependencies.md.
compiler_versions = meson.is_cross_build() ? {'gcc': '15', 'clang': '20'} : {'gcc': '16', 'clang': '22'}
assert(cc.version().version_compare('>=' + compiler_versions.get(cc.get_id(), '0')),
  'Shoal needs GCC @0@ or clang @1@, but the compiler is @2@ @3@: set CC. scripts/deps can install one'.format(
    compiler_versions['gcc'], compiler_versions['clang'], cc.get_id(), cc.version()))

add_project_arguments(cc.get_supported_arguments([
  '-Wconversion', '-Wsign-conversion', '-Wshadow', '-Wvla', '-Wstrict-prototypes',
  '-Wmissing-prototypes', '-Wpointer-arith', '-Wcast-qual', '-Wformat=2', '-Wundef',
  '-Wwrite-strings', '-Wimplicit-fallthrough', '-Wno-format-truncation', '-Wold-style-definition',
  '-Werror=implicit-function-declaration', '-Wno-unused-parameter', '-fno-common']), language: 'c')
add_project_arguments('-include', meson.project_source_root() / 'src/base/forbidden.h', language: 'c')

# Hardening flags from the OpenSSF Compiler Options Hardening Guide. scripts/checks/hardening checks the release binary.
add_project_arguments(cc.get_supported_arguments([
  '-fstack-protector-strong', '-fstack-clash-protection', '-fcf-protection=full', '-mbranch-protection=standard']),
  language: 'c')
add_project_link_arguments(is_linux ? '-Wl,-z,relro,-z,now,-z,noexecstack' : '-Wl,-dead_strip', language: 'c')
if get_option('optimization') != '0' and get_option('b_sanitize') == 'none' # Fortified calls bypass ASan's interceptors.
  add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=3', language: 'c')
endif
if get_option('fuzz') # libFuzzer needs coverage from all code. Combine with -Db_sanitize=address,undefined.
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif
# For modules that use Linux APIs. The core is plain C23.
gnu_source = ['-D_GNU_SOURCE']

# Tests spend most of their time in the core, which is very slow with sanitizers and no optimization.
core_args = get_option('optimization') == '0' and get_option('b_sanitize') != 'none' ? ['-Og'] : []
# With -fPIC, GCC otherwise inlines no public function, even in its own file.
core_args += cc.get_supported_arguments('-fno-semantic-interposition')

# Third-party libraries. docs/development/dependencies.md explains why each one is needed.
sodium_dep = dependency('libsodium', static: static_exe)
yaml_dep = dependency('yaml-0.1', static: static_exe)
jansson_dep = dependency('jansson', static: static_exe)
uv_dep = dependency(static_exe ? 'libuv-static' : 'libuv', static: static_exe)
if not is_linux # uv.h includes <mach/mach.h> without need, and that declares another panic().
  uv_dep = declare_dependency(dependencies: uv_dep, compile_args: '-D_MACH_H_')
endif
crypto_dep = dependency('libcrypto', static: static_exe)
ssl_dep = dependency('libssl', static: static_exe)
zlib_dep = dependency('zlib', static: static_exe)
# pkg-config would pull libxml2 and ICU (35 MB) into a static link, but only the tar format is used. The tar writer shares an
# object file with the table of all formats, which --gc-sections discards together with its undefined references.
archive_dep = static_exe and is_linux ? declare_dependency(dependencies: cc.find_library('archive', static: true),
  link_args: '-Wl,--gc-sections') : dependency('libarchive')
if not client_only
  msgpack_dep = dependency('msgpack', 'msgpack-c', static: static_exe)
  lmdb_dep = dependency('lmdb', static: static_exe)
  nghttp2_dep = dependency('libnghttp2', static: static_exe)
  xcrypt_dep = dependency('libxcrypt', static: static_exe)
  seccomp_dep = dependency('libseccomp', static: static_exe)
  cap_dep = dependency('libcap', static: static_exe)
  cgroup_dep = dependency('libcgroup', static: static_exe)
  if static_exe and cgroup_dep.version().version_compare('>=3.1')
    # Both libcgroup and libseccomp define `library_version`, so do not call cgroup_version() or seccomp_version().
    # A build with shared libraries still reports any duplicate symbols of our own.
    cgroup_dep = declare_dependency(dependencies: cgroup_dep, version: cgroup_dep.version(),
      link_args: '-Wl,--allow-multiple-definition')
  endif
  # Debian 12's c-ares lacks the replacements for the functions that newer versions deprecate.
  cares_dep = declare_dependency(dependencies: dependency('libcares', static: static_exe), compile_args: '-DCARES_NO_DEPRECATED')
  nl_dep = [dependency('libnl-route-3.0', static: static_exe), dependency('libnl-genl-3.0', static: static_exe), dependency('libnl-3.0', static: static_exe)]
  zstd_dep = dependency('libzstd', static: static_exe)
  lzma_dep = dependency('liblzma', static: static_exe)
  bzip2_dep = cc.find_library('bz2', static: static_exe, has_headers: 'bzlib.h')
endif

root_inc = include_directories('.') # For private headers. scripts/checks/layers keeps other modules from including them.
shoal_inc = include_directories('include')

# A module can depend only on modules that are listed before it. See src/README.md.
modules = [
  'base', 'base/os',
  'format/wire', 'format/seal', 'format/http1', 'format/websocket', 'format/spdy', 'format/dns', 'format/tar',
  'format/dockerfile', 'format/htpasswd', 'format/jwt',
  'features', 'model',
  'core/effect', 'core/membership', 'core/gossip', 'core/store', 'core/register', 'core/placement', 'core/service',
  'core/controllers', 'core/gateway', 'core/step',
  'node/pool', 'node/worker', 'node/dirtree', 'node/tls', 'node/tcp', 'node/resolver', 'node/transport', 'node/disk', 'node/grpc',
  'node/runtime', 'node/image', 'node/network', 'node/http',
  'node/registry', 'node/repository', 'node/source', 'node/builder', 'node/device', 'node/csi', 'node/volume',
  'ingress/routing', 'ingress',
  'dashboard', 'api',
  'agent',
  'cli/compose', 'cli',
  'cmd',
]
if client_only
  modules = [
    'base', 'base/os', 'format/http1', 'format/websocket', 'format/tar', 'format/dockerfile', 'format/jwt',
    'features', 'model', 'node/tls', 'node/image', 'node/http', 'node/registry', 'cli/compose', 'cli', 'cmd',
  ]
endif
foreach module : modules
  subdir('src' / module)
endforeach
subdir('docs')
if is_linux
  subdir('tests')
endif
