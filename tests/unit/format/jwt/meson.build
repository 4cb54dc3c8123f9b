test('format/jwt', executable('test_jwt', 'test_jwt.c', dependencies: [jwt_dep, crypto_dep, check_dep]),
  suite: 'unit', timeout: 60)
