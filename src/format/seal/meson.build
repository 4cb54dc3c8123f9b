seal_inc = include_directories('include')
seal_lib = static_library('seal',
  files(
    'at_rest.c',
    'cluster.c',
    'datagram.c',
    'digest.c',
    'handshake.c',
    'identity.c',
    'pairs.c',
    'random.c',
    'replay.c',
    'signer.c',
    'stream.c',
    'token.c',
    'verdict.c',
  ),
  include_directories: seal_inc, dependencies: [base_dep, sodium_dep])
# Provides the headers without the library, because the core needs only the types in seal/signer.h.
seal_values_dep = declare_dependency(include_directories: seal_inc, dependencies: [base_dep])
seal_dep = declare_dependency(link_with: seal_lib, include_directories: seal_inc, dependencies: [base_dep, sodium_dep])
