foreach name : ['at_rest', 'cluster', 'datagram', 'handshake', 'identity', 'replay', 'stream', 'token']
  test('format/seal/' + name,
    executable('test_seal_' + name, 'test_' + name + '.c', dependencies: [seal_dep, check_dep]),
    suite: 'unit', timeout: 60)
endforeach
test('format/seal/vectors',
  executable('test_seal_vectors', 'test_vectors.c', dependencies: [seal_dep, check_dep],
    c_args: '-DVECTORS_PATH="' + meson.project_source_root() / 'proto/envelope.vectors' + '"'),
  suite: 'golden')
test('format/seal/vectors-python', find_program('python3'), args: [files('envelope_vectors.py'), files('../../../../proto/envelope.vectors')],
  suite: 'golden')
