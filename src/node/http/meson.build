http_inc = include_directories('include')
# Embeds the build host's CA certificates, for hosts that have none.
http_roots = custom_target('http_roots', input: get_option('ca_bundle'), output: 'roots.c',
  command: [files('../../../scripts/generate/roots'), '@INPUT@', '@OUTPUT@'])
http_deps = [base_dep, os_dep, http1_dep, ssl_dep, crypto_dep, zlib_dep, client_only ? [] : resolver_dep]
http_lib = static_library('http',
  files(
    'client.c',
    'connection.c',
    'proxy.c',
    'stream.c',
    'tls.c',
  ), http_roots, files(client_only ? 'lookup_system.c' : 'lookup.c'),
  include_directories: http_inc,
  dependencies: [http_deps, tls_dep],
  c_args: gnu_source + ['-DSHOAL_VERSION="@0@"'.format(meson.project_version())])
http_dep = declare_dependency(link_with: http_lib, include_directories: http_inc,
  dependencies: http_deps)
