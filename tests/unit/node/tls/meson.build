test('node/tls/session',
  executable('test_tls_session', 'test_session.c', dependencies: [tls_dep, ssl_dep, crypto_dep, check_dep], c_args: gnu_source),
  suite: 'unit', timeout: 60)
test('node/tls/certificate',
  executable('test_tls_certificate', 'test_certificate.c', dependencies: [tls_dep, ssl_dep, crypto_dep, check_dep], c_args: gnu_source),
  suite: 'unit', timeout: 60)
