register_inc = include_directories('include')
register_lib = static_library('register',
  files(
    'acceptor.c',
    'attempt.c', 'change_function.c',
    'garbage_collection.c',
    'listing.c',
    'proposer.c',
    'records.c',
    'register.c',
    'result.c',
    'roster_change_steps.c',
    'roster_quorums_and_voters.c',
  ),
  include_directories: register_inc, dependencies: [base_dep, wire_dep], c_args: core_args)
register_dep = declare_dependency(link_with: register_lib, include_directories: register_inc,
  dependencies: [base_dep, wire_dep])
