edge_inc = include_directories('include')
edge_lib = static_library('edge',
  files('api_proxy.c', 'backends.c', 'certificates.c', 'dispatch.c',
    'downstream.c', 'exchange.c', 'feed.c', 'h2.c', 'h2_pod.c', 'h2_text.c', 'http.c', 'mirror.c', 'names.c', 'names_tcp.c',
    'process.c', 'sandbox.c', 'shed.c', 'stream.c', 'table.c', 'targets.c', 'tls_memory.c', 'upstream.c'),
  include_directories: edge_inc, dependencies: [base_dep, dns_dep, proxy_dep, tls_dep, uv_dep, cares_dep, seccomp_dep, ssl_dep, crypto_dep, nghttp2_dep],
  c_args: gnu_source)
edge_dep = declare_dependency(link_with: edge_lib, include_directories: edge_inc,
  dependencies: [base_dep, uv_dep, cares_dep, seccomp_dep, ssl_dep, crypto_dep, nghttp2_dep])
