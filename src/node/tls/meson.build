tls_inc = include_directories('include')
tls_sources = files('policy.c')
if not client_only
  tls_sources += files('authority.c', 'certificate.c', 'session.c', 'signing_key.c')
endif
tls_lib = static_library('tls', tls_sources,
  include_directories: tls_inc, dependencies: [base_dep, jwt_dep, ssl_dep, crypto_dep], c_args: gnu_source)
tls_dep = declare_dependency(link_with: tls_lib, include_directories: tls_inc, dependencies: [base_dep])
